//! The keys of Kubernetes' repositories in the database of rpm. dnf imports a key once, and `rpm --import` does not replace it.

use std::fs;

use super::repositories::Section;
use crate::module_utils::files::write_private;
use crate::module_utils::http::{self, Request};
use crate::module_utils::openpgp::{self, Key};
use crate::module_utils::packages::KeyQuery;
use crate::module_utils::packages::keys::{Keyring, has_expiring, with_later_minors};
use crate::module_utils::tasks::in_parallel;
use crate::module_utils::{Context, Failure, commands};

/// Name under which rpm lists all keys.
const KEYS: &str = "gpg-pubkey";
/// Place of the key below the address of a repository of pkgs.k8s.io.
const KEY_FILE: &str = "repodata/repomd.xml.key";
const CONFIGURATION: &str = "/etc/dnf/dnf.conf";

/// Returns the imported keys that these repositories offer too.
pub(crate) fn keyrings(
    context: &Context,
    repositories: impl FnOnce() -> Vec<Section>,
    query: KeyQuery,
) -> Result<Vec<Keyring>, Failure> {
    let mut imported = imported(context)?;
    imported.retain(|(_, file)| query.is_all || has_expiring(file));
    if imported.is_empty() {
        return Ok(Vec::new());
    }

    let offered: Vec<_> = repositories()
        .iter()
        .flat_map(|section| offered(context, section, query.repository))
        .collect();
    let keyrings = imported.into_iter().filter_map(|(name, file)| {
        let own = openpgp::read(&file)?.into_iter().next()?.fingerprint;
        let offered: Vec<_> =
            offered.iter().filter(|key| key.fingerprint == own).cloned().collect();
        (!offered.is_empty()).then_some(Keyring { name, file, offered, is_enforced: false })
    });
    Ok(keyrings.collect())
}

/// Replaces an imported key. If this is interrupted, dnf imports the repository's copy by itself.
pub(crate) fn store(context: &Context, name: &str, file: &[u8]) -> Result<(), Failure> {
    let path = context.scratch.join("key.asc");
    let _ = fs::create_dir_all(&context.scratch);
    write_private(&path, &mut &*file)?;

    for words in [["--erase", name], ["--import", &path.display().to_string()]] {
        let output = commands::command(context, "rpm")?.args(words).uninterrupted().run()?;
        if !output.success() {
            return Err(super::explain(
                &["error"],
                &format!("cannot renew the key {name}"),
                &output,
            ));
        }
    }
    Ok(())
}

/// Returns the name and the content of each imported key.
fn imported(context: &Context) -> Result<Vec<(String, Vec<u8>)>, Failure> {
    let format = "%{NAME}-%{VERSION}-%{RELEASE}\n%{DESCRIPTION}\n";
    let listing =
        commands::command(context, "rpm")?.args(["-q", "--qf", format, KEYS]).run()?.stdout;

    let start = format!("{KEYS}-");
    let entries = listing.split(&start).filter_map(|entry| entry.split_once('\n'));
    Ok(entries.map(|(id, key)| (format!("{start}{id}"), key.as_bytes().to_vec())).collect())
}

/// Downloads the keys of a repository, of its next minor versions, and of the one that the upgrade will configure.
fn offered(context: &Context, section: &Section, next: Option<&str>) -> Vec<Key> {
    let below = |address: &str| format!("{}/{KEY_FILE}", address.trim_end_matches('/'));
    let named =
        section.value("gpgkey").into_iter().flat_map(str::split_whitespace).map(str::to_owned);
    let own = named.chain(section.value("baseurl").map(below));
    let mut urls: Vec<_> =
        own.flat_map(|url| with_later_minors(&url)).chain(next.map(below)).collect();
    urls.sort();
    urls.dedup();

    let context = with_proxy(context, section);
    let download = |url: &String| {
        let mut answer = http::fetch(&Request::get(url), &context);
        openpgp::read(&answer.is_good().then(|| answer.read().ok())??)
    };
    in_parallel(&urls, download).into_iter().flatten().flatten().collect()
}

/// Returns a context with the proxy that dnf uses for a repository.
fn with_proxy(context: &Context, section: &Section) -> Context {
    let general = Section::all(&fs::read_to_string(CONFIGURATION).unwrap_or_default());
    let proxy = std::iter::once(section).chain(&general).find_map(|section| section.value("proxy"));

    let mut context = context.clone();
    if let Some(proxy) = proxy.filter(|proxy| proxy.contains("://")) {
        context
            .environment
            .extend(["http_proxy", "https_proxy"].map(|name| (name.to_owned(), proxy.to_owned())));
    }
    context
}
