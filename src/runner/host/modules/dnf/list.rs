//! Lists packages and repositories (`list`).

use serde_json::{Value as Json, json};

use super::Dnf;
use crate::module_utils::{Context, Failure, Outcome};

/// Fields of a package. dnf 4 adds a newline to each entry, dnf 5 does not.
const FORMAT: &str = "--qf=%{name}|%{arch}|%{epoch}|%{version}|%{release}|%{repoid}\\n";

/// Packages of a query.
#[derive(Clone, Copy, PartialEq)]
enum Packages {
    Installed,
    Upgrades,
    Available,
}

impl Packages {
    fn option(self) -> &'static str {
        match self {
            Self::Installed => "--installed",
            Self::Upgrades => "--upgrades",
            Self::Available => "--available",
        }
    }
}

impl Dnf {
    /// Returns what `list` selects: a kind of packages, the enabled repositories, or the packages that match a
    /// specification.
    pub(super) fn list(&self, context: &Context, selection: &str) -> Result<Outcome, Failure> {
        let query = |packages: Packages, names: &[&str]| -> Result<Vec<Json>, Failure> {
            let words = [&["repoquery", packages.option(), FORMAT], names].concat();
            let words: Vec<_> = words.into_iter().map(str::to_owned).collect();
            let output = self.must(context, &words)?;
            Ok(output.stdout.lines().filter_map(|line| package(line, packages)).collect())
        };
        let results = match selection {
            "installed" => query(Packages::Installed, &[])?,
            "updates" | "upgrades" => query(Packages::Upgrades, &[])?,
            "available" => query(Packages::Available, &[])?,
            "repos" | "repositories" => {
                let output = self.must(context, &["repolist".to_owned()])?;
                repositories(&output.stdout)
            }
            name => [query(Packages::Installed, &[name])?, query(Packages::Available, &[name])?]
                .concat(),
        };
        Ok(Outcome::default().with("msg", "").with("results", results))
    }
}

/// Parses a line in [`FORMAT`].
fn package(line: &str, packages: Packages) -> Option<Json> {
    let fields: Vec<_> = line.split('|').collect();
    let [name, arch, epoch, version, release, repo] = *fields.as_slice() else { return None };
    let envra = format!("{epoch}:{name}-{version}-{release}.{arch}");
    let yumstate = if packages == Packages::Installed { "installed" } else { "available" };
    Some(json!({"name": name, "arch": arch, "epoch": epoch, "version": version, "release": release,
        "repo": repo, "envra": envra, "nevra": envra, "yumstate": yumstate}))
}

/// Parses the table of `dnf repolist`.
fn repositories(table: &str) -> Vec<Json> {
    let rows = table.lines().skip_while(|line| !line.starts_with("repo id")).skip(1);
    let ids = rows.filter_map(|line| line.split_whitespace().next());
    ids.map(|id| json!({"repoid": id, "state": "enabled"})).collect()
}
