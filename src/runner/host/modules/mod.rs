//! Host modules, which run tasks on managed hosts. Each is in a file or directory of its own, and
//! uses the files and commands of the host synchronously from within the agent.

mod acl;
mod alternatives;
mod apt;
mod apt_key;
mod apt_repository;
mod archive;
pub mod assemble;
pub mod async_status;
mod authorized_key;
mod blockinfile;
mod command;
pub mod copy;
mod cron;
mod deb822_repository;
mod debconf;
mod dnf;
mod dpkg_selections;
mod expect;
mod file;
mod filesystem;
mod find;
mod firewalld;
mod get_url;
mod getent;
mod git;
mod group;
mod helm;
mod hostname;
mod ini_file;
mod iptables;
mod k8s_cp;
mod k8s_exec;
mod known_hosts;
mod lineinfile;
mod locale_gen;
mod lvg;
mod lvol;
mod modprobe;
pub mod mount;
mod openssl;
mod package;
mod package_facts;
mod pam_limits;
mod pamd;
mod parted;
mod ping;
mod pip;
mod registry;
mod replace;
mod rpm_key;
pub mod script;
mod seboolean;
mod selinux;
mod service_facts;
pub mod setup;
mod shell;
mod slurp;
mod stat;
pub mod synchronize;
mod sysctl;
mod systemd;
mod tempfile;
mod timezone;
mod ufw;
pub mod unarchive;
pub mod uri;
mod user;
mod wait_for;
mod yum_repository;
mod zypper;

use crate::module_utils::Spec;
pub use registry::{Modules, OnHost, argument_defaults, argument_names, argument_names_with, spec};

/// The modules of this crate alone.
pub static ANSIBLE_MODULES: Modules = Modules(&[MODULES]);

/// The host modules of Ansible. To add a module, declare it above and add it here.
pub static MODULES: &[Spec<OnHost>] = &[
    spec::<acl::Acl>(),
    spec::<alternatives::Alternatives>(),
    spec::<apt::Apt>(),
    spec::<apt_key::AptKey>(),
    spec::<apt_repository::AptRepository>(),
    spec::<archive::Archive>(),
    spec::<assemble::Assemble>(),
    spec::<async_status::AsyncStatus>(),
    spec::<authorized_key::AuthorizedKey>(),
    spec::<blockinfile::BlockInFile>(),
    spec::<command::Command>(),
    spec::<copy::Copy>(),
    spec::<cron::Cron>(),
    spec::<deb822_repository::Deb822Repository>(),
    spec::<debconf::Debconf>(),
    spec::<dnf::Dnf>(),
    spec::<dpkg_selections::DpkgSelections>(),
    spec::<expect::Expect>(),
    spec::<file::File>(),
    spec::<filesystem::Filesystem>(),
    spec::<find::Find>(),
    spec::<firewalld::Firewalld>(),
    spec::<get_url::GetUrl>(),
    spec::<getent::Getent>(),
    spec::<git::Git>(),
    spec::<group::Group>(),
    spec::<helm::Helm>(),
    spec::<helm::HelmRepository>(),
    spec::<helm::HelmRollback>(),
    spec::<hostname::Hostname>(),
    spec::<ini_file::IniFile>(),
    spec::<iptables::Iptables>(),
    spec::<k8s_cp::K8sCp>(),
    spec::<k8s_exec::K8sExec>(),
    spec::<known_hosts::KnownHosts>(),
    spec::<lineinfile::LineInFile>(),
    spec::<locale_gen::LocaleGen>(),
    spec::<lvg::Lvg>(),
    spec::<lvol::Lvol>(),
    spec::<modprobe::Modprobe>(),
    spec::<mount::Mount>(),
    spec::<openssl::OpensslCsr>(),
    spec::<openssl::OpensslPrivatekey>(),
    spec::<openssl::X509Certificate>(),
    spec::<package::Package>(),
    spec::<package_facts::PackageFacts>(),
    spec::<pam_limits::PamLimits>(),
    spec::<pamd::Pamd>(),
    spec::<parted::Parted>(),
    spec::<ping::Ping>(),
    spec::<pip::Pip>(),
    spec::<replace::Replace>(),
    spec::<rpm_key::RpmKey>(),
    spec::<script::Script>(),
    spec::<seboolean::Seboolean>(),
    spec::<selinux::Selinux>(),
    spec::<service_facts::ServiceFacts>(),
    spec::<setup::Setup>(),
    spec::<shell::Shell>(),
    spec::<slurp::Slurp>(),
    spec::<stat::Stat>(),
    spec::<synchronize::Synchronize>(),
    spec::<sysctl::Sysctl>(),
    spec::<systemd::Service>(),
    spec::<systemd::Systemd>(),
    spec::<systemd::SystemdService>(),
    spec::<tempfile::Tempfile>(),
    spec::<timezone::Timezone>(),
    spec::<ufw::Ufw>(),
    spec::<unarchive::Unarchive>(),
    spec::<uri::Uri>(),
    spec::<user::User>(),
    spec::<wait_for::WaitFor>(),
    spec::<yum_repository::YumRepository>(),
    spec::<zypper::Zypper>(),
];
