//! Manifests whose image is older than the kubeadm that has written their flags.

use super::Manifest;
use crate::image::Image;
use crate::{emulation, etcd_flags, flags, layout, tree};
use kup_host::version::Version;
use kup_host::yaml;

/// Returns a manifest of etcd 3.5 without the flags of 3.6, if it has any.
pub(crate) fn with_old_etcd_flags(text: &str) -> Option<String> {
    version(&Manifest::parse(layout::ETCD, text))
        .filter(|version| *version < etcd_flags::RENAMED_IN)?;
    with_command(layout::ETCD, text, etcd_flags::with_old_names)
}

/// Returns a manifest without the flags of an emulation, if it has any, unless it emulates an earlier minor version.
pub(crate) fn without_emulation(component: &str, text: &str) -> Option<String> {
    let manifest = Manifest::parse(component, text);
    let own = version(&manifest)?;
    if emulation::of_command(&manifest.command()).is_some_and(|emulated| emulated.minor < own.minor)
    {
        return None;
    }
    with_command(component, text, |words| {
        flags::without(words, |flag| emulation::FLAGS.contains(&flag))
    })
}

fn version(manifest: &Manifest) -> Option<Version> {
    Image::new(manifest.image()?).version()
}

/// Changes the `command` and the `args` of a component. Returns `None` if they stay the same.
fn with_command(
    component: &str,
    text: &str,
    change: impl Fn(&[String]) -> Vec<String>,
) -> Option<String> {
    let original = tree::read(text).ok()?;
    let mut pod = original.clone();
    let index = Manifest::container_index(component, &pod);
    for list in flags::COMMAND_LISTS {
        if let Some(words) = pod.pointer_mut(&format!("/spec/containers/{index}/{list}")) {
            *words = change(&flags::words(words)).into();
        }
    }
    yaml::to_string(&pod).ok().filter(|_| pod != original)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn manifest(tag: &str, flags: &str) -> String {
        format!("spec: {{containers: [{{image: 'image:{tag}', command: [run, {flags}]}}]}}")
    }

    fn command(text: Option<String>) -> Option<String> {
        Some(Manifest::parse("", &text?).command().join(" "))
    }

    #[test]
    fn etcd_gets_the_flags_of_its_version() {
        let with = |tag| {
            command(with_old_etcd_flags(&manifest(tag, "--feature-gates=InitialCorruptCheck=true")))
        };

        assert_eq!(
            with("3.5.21-0").as_deref(),
            Some("run --experimental-initial-corrupt-check=true")
        );
        assert_eq!(with("3.6.5-0"), None);
    }

    #[test]
    fn emulation_ends_with_the_version_that_it_has_emulated() {
        let flags = "--emulated-version=1.32, --v=2, --emulation-forward-compatible=true";
        let with = |tag| command(without_emulation(layout::API_SERVER, &manifest(tag, flags)));

        assert_eq!(with("v1.32.3").as_deref(), Some("run --v=2"));
        assert_eq!(with("v1.33.4"), None);
    }
}
