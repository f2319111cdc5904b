//! Downloads programs from dl.k8s.io or a mirror, and verifies them.

use std::collections::BTreeMap;
use std::path::Path;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::download::{self, good, read, request, text};
use crate::module_utils::{Context, Failure, hinted};
use crate::version::Version;

const OFFICIAL: &str = "https://dl.k8s.io/release/v{version}/bin/linux/{arch}/{program}";
/// Placeholders of the URL.
const VERSION: &str = "{version}";
const ARCHITECTURE: &str = "{arch}";
const PROGRAM: &str = "{program}";

/// Source of kubeadm, kubelet and kubectl on hosts without their packages.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Source {
    /// URL with the placeholders `{version}`, `{arch}` and `{program}`. Default: that of dl.k8s.io.
    pub url: Option<String>,
    /// SHA-256 checksums by the name of the program, its version and the architecture, such as
    /// `kubelet-1.34.9-amd64`. Default: those at the URL with the suffix `.sha256`.
    pub checksums: BTreeMap<String, String>,
}

impl Source {
    /// Returns the URL of a program.
    pub(super) fn url(&self, program: &str, version: Version) -> Result<String, Failure> {
        let template = self.url.as_deref().filter(|url| !url.is_empty()).unwrap_or(OFFICIAL);
        let url = template
            .replace(VERSION, &version.to_string())
            .replace(ARCHITECTURE, architecture())
            .replace(PROGRAM, program);
        let hint = "use the placeholders {version}, {arch} and {program}";
        match url.split_once('{') {
            Some((_, rest)) => {
                let name = rest.split('}').next().unwrap_or_default();
                Err(hinted!(
                    "cannot use the URL {template}: unknown placeholder '{{{name}}}'";
                    hint: "{hint}"
                ))
            }
            None if !template.contains(PROGRAM) => Err(hinted!(
                "cannot use the URL {template}: it has no {PROGRAM}, and would be the same for all programs";
                hint: "{hint}"
            )),
            None => Ok(url),
        }
    }

    /// Returns the SHA-256 of a program that a setting or the server names.
    pub(super) fn checksum(
        &self,
        context: &Context,
        program: &str,
        version: Version,
    ) -> Result<String, Failure> {
        let key = format!("{program}-{version}-{}", architecture());
        let (text, origin) = match self.checksums.get(&key) {
            Some(text) => (text.clone(), format!("the checksum of {key}")),
            None if !self.checksums.is_empty() => {
                return Err(Failure::new(format!(
                    "cannot verify {program} {version}: the checksums have no {key}"
                )));
            }
            None => {
                let url = format!("{}.sha256", self.url(program, version)?);
                (read(&url, context)?, url)
            }
        };
        download::parse_checksum(&text).ok_or_else(|| {
            Failure::new(format!("cannot verify {program} {version}: {origin} is not a SHA-256"))
        })
    }

    /// Downloads a program to `path`, which is created only if its checksum is right.
    pub(super) fn download(
        &self,
        context: &Context,
        program: &str,
        version: Version,
        path: &Path,
    ) -> Result<(), Failure> {
        let expected = self.checksum(context, program, version)?;
        download::verified(context, &self.url(program, version)?, &expected, path)
    }

    /// Returns the newest patch version of a minor version; `None` if the server does not tell it.
    pub(super) fn newest(
        &self,
        context: &Context,
        minor: Version,
    ) -> Result<Option<Version>, Failure> {
        // The official server has the file next to the directories of the versions.
        let url = self.url("kubeadm", minor)?;
        let directory = format!("/v{minor}/");
        let Some((base, _)) = url.split_once(&directory) else { return Ok(None) };
        let url = format!("{base}/stable-{}.{}.txt", minor.major, minor.minor);
        match request(&url, context) {
            answer if answer.status == Some(404) => Ok(None),
            answer => Ok(Version::parse(&text(good(answer, &url)?)?)),
        }
    }

    /// Returns whether the server has a version.
    pub(super) fn has(&self, context: &Context, version: Version) -> Result<bool, Failure> {
        if !self.checksums.is_empty() {
            return Ok(self.checksum(context, "kubeadm", version).is_ok());
        }
        let url = format!("{}.sha256", self.url("kubeadm", version)?);
        match request(&url, context) {
            // dl.k8s.io answers with 403 or 404, depending on the storage behind it.
            answer if matches!(answer.status, Some(403 | 404)) => Ok(false),
            answer => good(answer, &url).map(|_| true),
        }
    }
}

/// Returns the host's architecture in Kubernetes' words.
pub fn architecture() -> &'static str {
    match rustix::system::uname().machine().to_bytes() {
        b"aarch64" => "arm64",
        b"ppc64le" => "ppc64le",
        b"s390x" => "s390x",
        machine if machine.starts_with(b"arm") => "arm",
        _ => "amd64",
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::module_utils::programs::testing::Host;

    const V1_21_2: Version = Version { major: 1, minor: 21, patch: 2 };

    #[test]
    fn url_names_the_wrong_placeholder() {
        let url = |url: &str| {
            let source = Source { url: Some(url.to_owned()), ..Source::default() };
            source.url("kubelet", V1_21_2).map_err(|failure| failure.msg)
        };
        let arch = architecture();
        assert_eq!(
            url("http://mirror.example/v{version}/{arch}/{program}"),
            Ok(format!("http://mirror.example/v1.21.2/{arch}/kubelet"))
        );
        assert!(
            url("").expect("the official URL").starts_with("https://dl.k8s.io/release/v1.21.2/")
        );
        let wrong = url("http://mirror.example/{verison}/{program}").expect_err("must fail");
        assert!(wrong.contains("unknown placeholder '{verison}'"), "{wrong}");
        assert!(url("http://mirror.example/kubelet").is_err());
    }

    #[test]
    fn download_leaves_nothing_when_checksum_is_wrong() {
        let host = Host::new();
        let source = host.mirror("1.21.2", "new");
        let path = host.path("kubelet");
        let context = host.context();
        source.download(&context, "kubelet", V1_21_2, &path).expect("download");
        assert!(fs::read_to_string(&path).expect("a program").contains("new"));
        assert_eq!(source.newest(&context, V1_21_2), Ok(None));
        fs::remove_file(&path).expect("delete");

        let wrong =
            BTreeMap::from([(format!("kubelet-1.21.2-{}", architecture()), "0".repeat(64))]);
        let source = Source { checksums: wrong, ..source };
        let failure = source.download(&context, "kubelet", V1_21_2, &path).expect_err("must fail");
        assert!(failure.msg.contains("checksum mismatch"), "{}", failure.msg);
        assert!(!path.exists() && !path.with_extension("part").exists());
        let failure = source.download(&context, "kubeadm", V1_21_2, &path).expect_err("must fail");
        assert!(failure.msg.contains("the checksums have no kubeadm-1.21.2"), "{}", failure.msg);
    }
}
