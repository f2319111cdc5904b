//! The names that the packages of kubeadm, kubelet and kubectl have on a host, such as `kubernetes1.33-kubeadm`.

use std::collections::{BTreeMap, BTreeSet};

use super::{KUBERNETES, PackageManager, path_of};
use crate::module_utils::{Context, Failure};
use crate::version::Version;

/// Environment variable with the [`Names`] that the user has chosen for a host, as JSON.
pub const VARIABLE: &str = "KUP_PLAY_PACKAGE_NAMES";
/// Placeholder for a minor version, such as `1.33`.
const MINOR: &str = "{minor}";
/// Number of minor versions before and after the installed one whose packages are looked for.
const REACH: u32 = 3;

/// Name of the package of each program.
pub type Names = BTreeMap<String, String>;

/// Returns the context in which other versions than the installed ones have these names.
pub fn choose(context: &Context, names: Option<&Names>) -> Context {
    let mut context = context.clone();
    let chosen = names.map(|names| (VARIABLE.to_owned(), serde_json::json!(names).to_string()));
    context.environment.extend(chosen);
    context
}

/// Returns the package of each program, from those whose names differ from it.
pub fn complete(other: &Names) -> Names {
    let name = |program: &str| other.get(program).map_or(program, String::as_str).to_owned();
    KUBERNETES.into_iter().map(|program| (program.to_owned(), name(program))).collect()
}

/// A package that has installed one of the programs.
#[derive(Debug)]
struct Owner {
    name: String,
    version: String,
}

/// The rule for the names on one host.
#[derive(Debug, Default)]
pub(super) struct Naming {
    owners: BTreeMap<String, Owner>,
    chosen: Names,
}

impl Naming {
    /// `manager` takes the real names of packages.
    pub(super) fn read(context: &Context, manager: &dyn PackageManager) -> Result<Self, Failure> {
        let chosen = context.environment.get(VARIABLE).map(|text| serde_json::from_str(text));
        let chosen = chosen
            .transpose()
            .map_err(|error| Failure::new(format!("invalid kube_package_names: {error}")))?;

        let mut usual = manager.installed(context, &KUBERNETES.map(str::to_owned))?;
        let mut owners = BTreeMap::new();
        for program in KUBERNETES {
            let owner = match usual.remove(program) {
                Some(version) => Some(Owner { name: program.to_owned(), version }),
                None => other_owner(context, manager, program)?,
            };
            owners.extend(owner.map(|owner| (program.to_owned(), owner)));
        }
        Ok(Self { owners, chosen: chosen.unwrap_or_default() })
    }

    /// Returns whether each package has the name of its program, in all versions.
    pub(super) fn is_usual(&self) -> bool {
        self.owners.iter().all(|(program, owner)| *program == owner.name)
            && self.chosen.iter().all(|(program, name)| program == name)
    }

    /// Returns the installed package of a program.
    pub(super) fn installed(&self, program: &str) -> Option<&str> {
        self.owners.get(program).map(|owner| owner.name.as_str())
    }

    pub(super) fn version(&self, program: &str) -> Option<&str> {
        self.owners.get(program).map(|owner| owner.version.as_str())
    }

    /// Returns the package with a version of a program. The version can be a pattern.
    pub(super) fn at(&self, program: &str, version: &str) -> String {
        match (self.owners.get(program), parse(version)) {
            (Some(owner), wanted) if wanted.is_none() || wanted == parse(&owner.version) => {
                owner.name.clone()
            }
            (_, wanted) => self.in_minor(program, wanted.map_or(0, |version| version.minor)),
        }
    }

    /// Returns the packages that can have a program, in the versions around the installed and the wanted one.
    pub(super) fn candidates(&self, context: &Context, program: &str) -> BTreeSet<String> {
        let installed = self.owners.values().filter_map(|owner| parse(&owner.version));
        let minors = installed
            .chain(context.programs.wanted)
            .flat_map(|version| version.minor.saturating_sub(REACH)..=version.minor + REACH);
        let names = minors.map(|minor| self.in_minor(program, minor));
        let fixed = Some(self.template(program)).filter(|name| !name.contains(MINOR));
        names.chain(fixed).chain(self.installed(program).map(str::to_owned)).collect()
    }

    fn in_minor(&self, program: &str, minor: u32) -> String {
        self.template(program).replace(MINOR, &format!("1.{minor}"))
    }

    fn template(&self, program: &str) -> String {
        if let Some(chosen) = self.chosen.get(program) {
            return chosen.clone();
        }
        match self.owners.get(program) {
            Some(Owner { name, version }) => match parse(version) {
                Some(version) => name.replace(&format!("1.{}", version.minor), MINOR),
                None => name.clone(),
            },
            None if program == "kubectl" => client_of(&self.template("kubeadm")),
            None => program.to_owned(),
        }
    }
}

/// Returns all names that the packages of these programs can have, to find their repositories.
pub(super) fn candidates(
    context: &Context,
    manager: &dyn PackageManager,
    programs: &[&str],
) -> Vec<String> {
    // The next question to the package manager reports the failure.
    let naming = Naming::read(context, manager).unwrap_or_default();
    programs.iter().flat_map(|program| naming.candidates(context, program)).collect()
}

/// Returns the package of kubectl that goes with one of kubeadm, for a host that lacks it.
fn client_of(kubeadm: &str) -> String {
    match kubeadm {
        name if !name.contains("kubeadm") => "kubectl".to_owned(),
        name if name.starts_with("kubernetes") => name.replace("kubeadm", "client"),
        name => name.replace("kubeadm", "kubectl"),
    }
}

/// A package with a version of its own, such as a cloud's tools with a kubectl, is not one of Kubernetes.
fn other_owner(
    context: &Context,
    manager: &dyn PackageManager,
    program: &str,
) -> Result<Option<Owner>, Failure> {
    let name = path_of(context, program).and_then(|path| manager.owner(context, &path));
    let Some(name) = name else { return Ok(None) };

    let version = manager.installed(context, std::slice::from_ref(&name))?.remove(&name);
    let version = version.filter(|text| parse(text).is_some_and(|version| version.major == 1));
    Ok(version.map(|version| Owner { name, version }))
}

fn parse(package: &str) -> Option<Version> {
    Version::parse(package.rsplit(':').next()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn naming(installed: &[(&str, &str)], chosen: &[(&str, &str)]) -> Naming {
        let owner = |name: &str| Owner { name: name.to_owned(), version: "1.32.3-2.fc42".into() };
        Naming {
            owners: installed
                .iter()
                .map(|(program, name)| ((*program).into(), owner(name)))
                .collect(),
            chosen: chosen
                .iter()
                .map(|(program, name)| ((*program).into(), (*name).into()))
                .collect(),
        }
    }

    #[test]
    fn name_follows_the_minor_version() {
        let naming =
            naming(&[("kubeadm", "kubernetes1.32-kubeadm"), ("kubelet", "acme-kubelet")], &[]);

        let next = KUBERNETES.map(|program| naming.at(program, "1.33.4-*"));

        assert_eq!(next, ["kubernetes1.33-kubeadm", "acme-kubelet", "kubernetes1.33-client"]);
        assert!(!naming.is_usual());
    }

    #[test]
    fn chosen_name_applies_to_other_versions_than_the_installed_one() {
        let naming = naming(&[("kubeadm", "kubeadm")], &[("kubeadm", "acme{minor}-kubeadm")]);

        assert_eq!(naming.at("kubeadm", "1.32.3-2.fc42"), "kubeadm");
        assert_eq!(naming.at("kubeadm", "1.32.9-*"), "acme1.32-kubeadm");
        let candidates = naming.candidates(&Context::default(), "kubeadm");
        assert!(candidates.contains("kubeadm") && candidates.contains("acme1.35-kubeadm"));
    }

    #[test]
    fn host_without_kubectl_has_the_usual_names() {
        let naming =
            naming(&[("kubeadm", "kubeadm"), ("kubelet", "kubelet")], &[("kubelet", "kubelet")]);

        assert!(naming.is_usual());
        assert_eq!(naming.at("kubectl", "1.33.4-*"), "kubectl");
    }
}
