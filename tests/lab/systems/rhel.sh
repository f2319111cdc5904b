# shellcheck shell=bash
# shellcheck disable=SC2034 # used by lib/system.sh
# Like a minimal RHEL: SELinux with Debian's policy, dnf 4 with signed packages from a mirror, and neither tar nor cpio.

KERNEL_OPTIONS='security=selinux selinux=1'
RPM_RELEASE=150500.1.1

system_install() {
    local base=$1 version=${VERSIONS[0]} address
    debian_install "$base" "$SYSTEM_SUITE" dnf dnf-plugins-core rpm createrepo-c gpg gpg-agent \
        selinux-policy-default policycoreutils selinux-utils
    configure_containerd "$base"
    sed -i '/disable_apparmor\|restrict_oom_score_adj\|CAP_SYS_RESOURCE/d' "$base/etc/containerd/config.toml"
    mkdir -p "$base"/etc/{rpm,yum.repos.d,dnf/vars,sysconfig}
    echo '%_dbpath /var/lib/rpm' >"$base/etc/rpm/macros"
    echo 10 >"$base/etc/dnf/vars/releasever"
    # This plugin of Debian keeps copies of installed packages as another repository.
    sed -i 's/^enabled.*/enabled = false/' "$base/etc/dnf/plugins/local.conf"
    build_rpm_repositories "$base"

    address=$MIRROR_URL/k8s/v${version%.*}/rpm
    cat >"$base/etc/yum.repos.d/kubernetes.repo" <<REPOSITORY
[kubernetes]
name=Kubernetes
baseurl=$address/
enabled=1
gpgcheck=1
gpgkey=$address/repodata/repomd.xml.key
exclude=kubelet kubeadm kubectl cri-tools
REPOSITORY
    quietly with_mirror "$base" dnf -y --nogpgcheck --setopt=disable_excludes=all install "${PACKAGES[@]}" cri-tools
    # The key has expired since the host was installed, and the repository of that version still has this copy.
    cp "$STORE/rpm-repository/v${version%.*}/rpm/repodata/repomd.xml.key" "$base/root/repository.key"
    in_root "$base" rpm --import /root/repository.key
}

system_finish() {
    local base=$1
    printf '%s\n' 'NAME="Like RHEL"' ID=lab 'ID_LIKE="rhel centos fedora"' VERSION_ID=10 >"$base/usr/lib/os-release"
    echo 'Defaults secure_path=/sbin:/bin:/usr/sbin:/usr/bin' >>"$base/etc/sudoers.d/lab"
    rm -f "$base"/usr/bin/{apt*,dpkg*,tar,cpio,gpg}
    label "$base" /
}

system_configure_host() {
    label "$1" /etc /root /home /usr/bin
}

# label ROOT DIRECTORY...: sets the labels of SELinux, for which this machine does not need SELinux.
label() { quietly chroot "$1" setfiles -F -e /proc /etc/selinux/default/contexts/files/file_contexts "${@:2}"; }

# Repacks the lab's .deb files in a root that has the tools for it.
build_rpm_repositories() {
    local work=$1/srv/work version package
    for version in "${VERSIONS[@]}"; do
        for package in "${PACKAGES[@]}" cri-tools; do
            mkdir -p "$work/files/$version"
            dpkg-deb --extract "$STORE/repository/$(repository_of "$version")/$package"_*.deb "$work/files/$version/$package"
        done
        mv "$work/files/$version"/kubelet/etc/{default,sysconfig}
    done
    sed -i 's|/etc/default/|/etc/sysconfig/|' "$work"/files/*/kubeadm/usr/lib/systemd/system/kubelet.service.d/10-kubeadm.conf
    {
        declare -p VERSIONS RPM_RELEASE
        declare -f sign_with_extended_key publish_rpms
        echo 'sign_with_extended_key /srv/work publish_rpms'
    } >"$work/build"
    in_root "$1" bash -eo pipefail /srv/work/build

    rm -rf "$STORE/rpm-repository"
    mv "$work/repository" "$STORE/rpm-repository"
    rm -rf "$work"
    ln -sfn ../rpm-repository "$STORE/mirror/k8s"
}

# publish_rpms DIRECTORY VERSION GPG...: builds and signs the repository of a version.
publish_rpms() {
    local repository=$1/repository/v${2%.*}/rpm files
    for files in "$1/files/$2"/*; do
        cat >"$1/package.spec" <<SPEC
Name: ${files##*/}
Version: $2
Release: $RPM_RELEASE
Summary: ${files##*/}
License: Apache-2.0
AutoReqProv: no
%description
${files##*/}
%install
cp -a $files/. %{buildroot}
%files
$(cd "$files" && find . -type f | cut -c2- | sed 's|^/etc/|%config(noreplace) &|')
SPEC
        rpmbuild -bb --quiet --define "_rpmdir $repository" --define '_binary_payload w1.zstdio' \
            --define '__os_install_post %nil' --define '_build_id_links none' --define 'debug_package %nil' "$1/package.spec"
    done
    rpmsign --addsign --define '_gpg_name lab@example.com' --define "_gpg_sign_cmd_extra_args --yes ${*:4}" "$repository"/*/*.rpm
    createrepo_c --quiet "$repository"
    "${@:3}" --armor --export >"$repository/repodata/repomd.xml.key"
}
