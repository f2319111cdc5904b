//! apt, on Debian, Ubuntu and their derivatives.

mod keys;
mod prepared;
mod sources;
mod uncompressed;
mod updates;

use std::path::{Path, PathBuf};

use super::transaction::{self, Transaction};
use super::{
    Address, Available, Change, Installed, KeyQuery, Keyring, Manual, Order, Package,
    PackageManager, Source, Update, cache, program_paths,
};
use crate::module_utils::{Context, Failure, commands, dpkg};

pub struct Apt;

impl PackageManager for Apt {
    fn name(&self) -> &'static str {
        "apt"
    }

    fn manual(&self) -> Manual {
        Manual {
            update: "apt-get upgrade",
            hold: "run apt-mark hold kubeadm kubelet kubectl",
            problem: "dpkg --audit",
            repair: "run dpkg --configure -a, then apt-get -f install",
            cache: "/var/cache/apt/archives",
            simulation: "apt-get -s install",
            refresh: "apt-get update",
            repository: "deb [signed-by=/etc/apt/keyrings/kubernetes-apt-keyring.gpg] \
                         https://pkgs.k8s.io/core:/stable:/v1.N/deb/ /",
        }
    }

    fn is_present(&self, context: &Context) -> bool {
        commands::find(context, "apt-get").is_some()
    }

    fn distributions(&self) -> &'static [&'static str] {
        &["debian", "ubuntu"]
    }

    fn owner(&self, context: &Context, program: &Path) -> Option<String> {
        program_paths(program).iter().find_map(|path| dpkg::owner(context, path))
    }

    fn installed_names(&self, context: &Context) -> Result<Vec<String>, Failure> {
        Ok(dpkg::installed(context, &[])?.into_keys().collect())
    }

    fn installed(&self, context: &Context, names: &[String]) -> Result<Installed, Failure> {
        dpkg::installed(context, names)
    }

    fn available(&self, context: &Context, names: &[String]) -> Result<Available, Failure> {
        dpkg::available_with(context, &[], names)
    }

    fn cached(&self, _: &Context, name: &str, version: &str) -> Option<PathBuf> {
        // apt encodes the colon after an epoch.
        let start = format!("{name}_{}_", version.replace(':', "%3a"));
        cache::find(&[self.manual().cache], &start, ".deb")
    }

    fn held(&self, context: &Context, names: &[String]) -> Result<Vec<String>, Failure> {
        dpkg::held(context, names)
    }

    fn set_held(&self, context: &Context, names: &[String], held: bool) -> Result<(), Failure> {
        dpkg::mark(context, held, names)
    }

    fn refresh(
        &self,
        context: &Context,
        sources: &[Source],
        lock_timeout: u64,
    ) -> Result<(), Failure> {
        let update = |what: &str, options: &[String]| {
            let update = || dpkg::apt_get(context).args(options).arg("update");
            let output = dpkg::retry_while_locked(lock_timeout, update)?;
            if output.success() { Ok(()) } else { Err(dpkg::explain(what, &output)) }
        };
        if sources.is_empty() {
            return update("cannot update the package lists", &[]);
        }
        sources.iter().try_for_each(|source| {
            let path = Path::new("/").join(&source.path);
            let what = format!("cannot update the package lists of {}", path.display());
            update(&what, &sources::only(&path))
        })
    }

    fn download(&self, context: &Context, order: &Order) -> Result<Option<Change>, Failure> {
        let from_repositories = order.packages.iter().filter(|package| package.file.is_none());
        let mut words: Vec<_> = from_repositories.map(word).collect();
        if words.is_empty() {
            return Ok(None);
        }
        words.extend(removals(order));
        let run = |option: &str| {
            let command =
                || dpkg::apt_get(context).args(["install", option]).args(flags(order)).args(&words);
            let output = dpkg::retry_while_locked(order.lock_timeout, command)?;
            let what = format!("cannot download {}", words.join(" "));
            if output.success() { Ok(output.stdout) } else { Err(dpkg::explain(&what, &output)) }
        };
        // It lists only the files that are not in the cache, each in quotation marks.
        if !run("--print-uris")?.lines().any(|line| line.starts_with('\'')) {
            return Ok(None);
        }
        let stdout = if context.check { String::new() } else { run("--download-only")? };
        Ok(Some(Change { stdout, ..Change::default() }))
    }

    fn prepare(&self, context: &Context, order: &Order) -> Result<Option<Change>, Failure> {
        prepared::prepare(context, order)
    }

    fn install(&self, context: &Context, order: &Order) -> Result<Change, Failure> {
        if context.check {
            return install_with_apt(context, order);
        }
        let installed = prepared::install(context, order);
        prepared::discard();
        installed?.map_or_else(|| install_with_apt(context, order), Ok)
    }

    fn update(&self, context: &Context, update: &Update) -> Result<Option<Change>, Failure> {
        updates::update(context, update)
    }

    fn download_size(&self, context: &Context, excluded: &[String]) -> Option<u64> {
        updates::download_size(context, excluded)
    }

    fn remove_unused(&self, context: &Context, kept: &[String]) -> Result<Option<Change>, Failure> {
        updates::remove_unused(context, kept)
    }

    fn recover(&self, context: &Context) -> Result<(), Failure> {
        transaction::recover(context, self)
    }

    fn problem(&self, context: &Context) -> Result<Option<String>, Failure> {
        let audit = commands::command(context, "dpkg")?.arg("--audit").run()?;
        let words: Vec<_> = audit.stdout.split_whitespace().take(40).collect();
        Ok((!words.is_empty()).then(|| words.join(" ")))
    }

    fn lock_holder(&self) -> Option<String> {
        dpkg::lock_holder()
    }

    fn directories(&self, context: &Context) -> Vec<PathBuf> {
        let keyrings = keys::keyrings(context).unwrap_or_default().into_iter();
        let keyrings = keyrings.filter_map(|keyring| Some(keyring.path.parent()?.to_owned()));
        let own = ["/etc/apt", "/var/lib/apt", "/var/cache/apt"].map(PathBuf::from);
        own.into_iter().chain(keyrings.filter(|path| !path.starts_with("/etc/apt"))).collect()
    }

    fn unpack(
        &self,
        context: &Context,
        package: &Package,
        program: &str,
        directory: &Path,
    ) -> Result<PathBuf, Failure> {
        let file = archive(context, package, directory)?;
        let unpack = commands::command(context, "dpkg-deb")?.arg("-x").arg(file).arg(directory);
        cache::unpacked(&unpack.run()?, package, program, directory)
    }

    fn source_files(&self, context: &Context) -> Vec<PathBuf> {
        sources::files(Path::new("/"), &sources::addresses(context))
    }

    fn switched(&self, context: &Context, files: &[Source], address: Address<'_>) -> Vec<Source> {
        let addresses = sources::addresses(context);
        let switched = files.iter().map(|Source { path, text }| Source {
            path: path.clone(),
            text: sources::replace(text, &addresses, address),
        });
        switched.collect()
    }

    fn keyrings(&self, context: &Context, query: KeyQuery) -> Result<Vec<Keyring>, Failure> {
        Ok(keys::keyrings(context)?
            .iter()
            .filter_map(|keyring| keyring.read(context, query))
            .collect())
    }

    fn repository_key(&self, context: &Context, address: &str) -> Result<Option<Vec<u8>>, Failure> {
        keys::of_repository(context, address).map(Some)
    }

    fn store_keys(&self, context: &Context, keyring: &Keyring, file: &[u8]) -> Result<(), Failure> {
        keys::store(context, keyring, file)
    }

    fn available_from(
        &self,
        context: &Context,
        sources: &[Source],
        names: &[String],
    ) -> Result<Available, Failure> {
        sources::available(context, names, sources)
    }
}

/// Unholds, installs and holds the packages in one transaction.
fn install_with_apt(context: &Context, order: &Order) -> Result<Change, Failure> {
    let words = words(order);
    // Finds out whether apt rejects the change before anything is unheld.
    let simulated = simulate(context, order, &words)?;
    let planned = dpkg::planned_changes(&simulated);
    order.check_kubelet(planned.iter().map(|change| &change.name))?;
    order.check_removals(&planned)?;
    if context.check {
        return Ok(Change { planned, stdout: simulated, ..Change::default() });
    }
    let mut command = vec!["apt-get".to_owned()];
    command.extend(dpkg::arguments(order.lock_timeout, &dpkg::OPTIONS));
    command.push("install".to_owned());
    command.extend(flags(order).into_iter().map(str::to_owned));
    command.extend(words.iter().cloned());
    let output = transaction(order).run(context, &command)?;
    if !output.success() {
        return Err(dpkg::explain(&format!("cannot install {}", words.join(" ")), &output));
    }
    Ok(Change { planned, stdout: output.stdout, ..Change::default() })
}

fn transaction<'a>(order: &Order<'a>) -> Transaction<'a> {
    Transaction {
        hold: "apt-mark hold",
        release: "apt-mark unhold",
        held: order.held,
        new: order.hold,
        removed: order.replaced,
        lock_timeout: order.lock_timeout,
        environment: &dpkg::ENVIRONMENT,
    }
}

/// Returns the file of a downloaded package, in the cache or copied to `directory`.
fn archive(context: &Context, package: &Package, directory: &Path) -> Result<PathBuf, Failure> {
    // Packages of a repository on this host are not copied to the cache.
    cache::file(context, &Apt, package).or_else(|missing| {
        let download = dpkg::apt_get(context).arg("download").arg(word(package));
        download.cwd(directory).run()?;
        let start = format!("{}_", package.name);
        cache::find(&[&directory.display().to_string()], &start, ".deb").ok_or(missing)
    })
}

/// Returns the package in apt-get's notation.
fn word(package: &Package) -> String {
    match &package.file {
        Some(file) => file.display().to_string(),
        None => format!("{}={}", package.name, package.version),
    }
}

fn words(order: &Order) -> Vec<String> {
    order.packages.iter().map(word).chain(removals(order)).collect()
}

fn removals<'a>(order: &Order<'a>) -> impl Iterator<Item = String> + 'a {
    order.replaced.iter().map(|name| format!("{name}-"))
}

fn flags(order: &Order) -> Vec<&'static str> {
    let mut flags = vec!["--allow-change-held-packages"];
    if order.allow_downgrade {
        flags.push("--allow-downgrades");
    }
    flags
}

fn simulate(context: &Context, order: &Order, words: &[String]) -> Result<String, Failure> {
    let simulation =
        || dpkg::apt_get(context).args(["-s", "install"]).args(flags(order)).args(words);
    let output = dpkg::retry_while_locked(order.lock_timeout, simulation)?;
    if output.success() {
        return Ok(output.stdout);
    }
    let failure = dpkg::explain(&format!("cannot install {}", words.join(" ")), &output);
    if output.stderr.contains("downgraded") && !order.allow_downgrade {
        return Err(
            failure.with_hint("set the argument allow_downgrade to install an older version")
        );
    }
    Err(failure)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::module_utils::packages::{Request, State};
    use crate::module_utils::testing::FakeHost;

    /// A host with a held kubeadm 1.33.13 and a later version in its repository. `files` is what apt would download.
    fn host(files: &str) -> FakeHost {
        let apt_get = format!(
            "case \"$*\" in\n*' -s '*) echo 'Inst kubeadm [1.33.13-1.1] (1.34.9-1.1 x [amd64])' ;;\n\
             *--print-uris*) echo \"{files}\" ;;\nesac"
        );
        FakeHost::new()
            .program("apt-get", &apt_get)
            .program("apt-cache", "echo 'kubeadm | 1.34.9-1.1 | https://x Packages'")
            .program("apt-mark", "")
            .program("dpkg-query", "echo kubeadm hi 1.33.13-1.1")
    }

    /// Returns the outcome, and the commands that change something, without their options.
    fn run(host: &FakeHost, state: State, check: bool) -> (bool, Vec<String>) {
        let request = Request {
            names: &["kubeadm".to_owned()],
            version: Some("1.34.*"),
            state,
            hold: true,
            update_cache: false,
            allow_downgrade: false,
            lock_timeout: 0,
        };
        let outcome = request.run(&Context { check, ..host.context.clone() }, &Apt).expect("run");
        let reads = ["dpkg-query", "apt-cache", " -s ", "--print-uris"];
        let log = host.log().into_iter();
        let changes = log.filter(|line| !reads.iter().any(|read| line.contains(read)));
        let words = changes.map(|line| {
            let words =
                line.split(' ').filter(|word| !word.starts_with('-') && !word.contains("::"));
            words.collect::<Vec<_>>().join(" ")
        });
        (outcome.changed, words.filter(|line| !line.is_empty()).collect())
    }

    #[test]
    fn held_package_is_installed_and_held_again() {
        let expected = [
            "apt-mark unhold kubeadm",
            "apt-get install kubeadm=1.34.9-1.1",
            "apt-mark hold kubeadm",
        ];
        let expected = expected.map(str::to_owned).to_vec();
        assert_eq!(run(&host(""), State::Installed, false), (true, expected));
        assert_eq!(run(&host(""), State::Installed, true), (true, Vec::new()));
    }

    #[test]
    fn package_is_downloaded_unless_it_is_in_the_cache() {
        let download = vec!["apt-get install kubeadm=1.34.9-1.1".to_owned()];
        assert_eq!(
            run(&host("'https://x/kubeadm.deb' a 1"), State::Downloaded, false),
            (true, download)
        );
        assert_eq!(run(&host(""), State::Downloaded, false), (false, Vec::new()));
    }

    #[test]
    fn package_that_is_not_configured_is_a_problem() {
        let problem = |script: &str| {
            let host = FakeHost::new().program("dpkg", script);
            Apt.problem(&host.context).expect("audit")
        };
        assert_eq!(problem(""), None);
        assert_eq!(
            problem("echo 'x is\n half configured'").as_deref(),
            Some("x is half configured")
        );
    }
}
