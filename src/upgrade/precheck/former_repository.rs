//! Hosts that still have the package repository from before pkgs.k8s.io.

use super::finding::{Finding, Id};
use kup_host::module_utils::packages::Former;

/// Returns the finding for a host whose repository lacks a minor version. `repository` is the value of `kube_repository`, and
/// `options` are those of the run.
pub(crate) fn finding(
    host: &str,
    former: &Former,
    minor: u32,
    repository: &str,
    options: &str,
) -> Finding {
    let state = match former.is_closed {
        true => "the former repository of Kubernetes, which was closed in 2024".to_owned(),
        false => format!(
            "a mirror of the former repository of Kubernetes, which does not offer 1.{minor}"
        ),
    };
    let mut evidence = format!("/{} has {state}", former.file.display());

    let mut arguments = format!("version=v1.{minor}");
    if repository.contains(":/") {
        evidence += "; kube_repository cannot replace it, because the new repository has another layout and key";
        arguments += &format!(" address={}", kup_host::credentials::without_user(repository));
    }
    let fix = match minor < Former::REPLACED_SINCE && !repository.contains(":/") {
        true => format!(
            "no public repository has packages before 1.{}: point that file to a mirror that has 1.{minor}, or give the \
             address of one with the layout of pkgs.k8s.io in kube_repository",
            Former::REPLACED_SINCE
        ),
        false => format!(
            "replace it on all nodes:\nkup-play run kube_control_plane:kube_node --become -m kube_repository_migration -a '{arguments}'{options}"
        ),
    };
    Finding::error(Id::TargetRepositoryMissing, host, evidence).fix(fix)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fix_has_a_command_if_a_repository_has_the_version() {
        let former = Former { file: "etc/apt/sources.list".into(), is_closed: true };
        let fix = |minor, repository| finding("w1", &former, minor, repository, " -i hosts").fix;

        assert!(
            fix(24, "switch").ends_with("-m kube_repository_migration -a 'version=v1.24' -i hosts")
        );
        assert!(
            fix(23, "http://m/v1.23")
                .ends_with("-a 'version=v1.23 address=http://m/v1.23' -i hosts")
        );
        assert!(fix(23, "switch").starts_with("no public repository"));
    }
}
