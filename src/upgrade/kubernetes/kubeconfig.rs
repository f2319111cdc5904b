//! Reads kubeconfigs as tolerantly as kubectl does.

use std::path::Path;

use kube::config::{Kubeconfig, KubeconfigError};
use secrecy::ExposeSecret;

use super::ApiError;
use kup_host::limits;

/// Reads a kubeconfig, unless the file is too large to be one.
pub fn read_kubeconfig(path: &Path) -> Result<Kubeconfig, KubeconfigError> {
    let unreadable = |error| KubeconfigError::ReadConfig(error, path.into());
    let content = limits::read_file(path).map_err(unreadable)?;

    // Only the library resolves the paths in a file. A pipe has none of its own, and can be read only once.
    let kubeconfig = match path.is_file() {
        true => Kubeconfig::read_from(path),
        false => Kubeconfig::from_yaml(&String::from_utf8_lossy(&content)),
    };
    kubeconfig.map(without_empty_context)
}

/// Takes an empty `current-context` for none, so that it does not hide that of the next file.
fn without_empty_context(mut kubeconfig: Kubeconfig) -> Kubeconfig {
    kubeconfig.current_context.take_if(|name| name.is_empty());
    kubeconfig
}

/// Merges those files in `$KUBECONFIG` that exist, or reads the default one.
pub(crate) fn read_environment() -> Result<Kubeconfig, KubeconfigError> {
    let paths = std::env::var_os("KUBECONFIG").unwrap_or_default();
    let paths: Vec<_> =
        std::env::split_paths(&paths).filter(|path| path.try_exists().unwrap_or(true)).collect();
    if paths.is_empty() {
        return Kubeconfig::read().map(without_empty_context);
    }
    paths
        .iter()
        .try_fold(Kubeconfig::default(), |merged, path| merged.merge(read_kubeconfig(path)?))
}

/// Removes the line breaks from base64 and from tokens in files, which the library would refuse.
pub(crate) fn unwrap_lines(kubeconfig: &mut Kubeconfig) {
    let joined = |text: &str| text.split_whitespace().collect::<String>();
    for cluster in kubeconfig.clusters.iter_mut().filter_map(|named| named.cluster.as_mut()) {
        cluster.certificate_authority_data =
            cluster.certificate_authority_data.as_deref().map(joined);
    }

    for user in kubeconfig.auth_infos.iter_mut().filter_map(|named| named.auth_info.as_mut()) {
        user.client_certificate_data = user.client_certificate_data.as_deref().map(joined);
        user.client_key_data =
            user.client_key_data.as_ref().map(|key| joined(key.expose_secret()).into());

        // Other files are left to the library, which reads them again when they are rotated.
        let token = user
            .token_file
            .as_ref()
            .and_then(|path| String::from_utf8(limits::read_file(Path::new(path)).ok()?).ok());
        if let Some(token) = token.filter(|token| token.trim() != token) {
            (user.token, user.token_file) = (Some(token.trim().into()), None);
        }
    }
}

pub(crate) fn parse(text: &str, name: &str) -> Result<Kubeconfig, ApiError> {
    Kubeconfig::from_yaml(text).map_err(|error| kubeconfig_error(&error, name))
}

pub(crate) fn kubeconfig_error(error: &KubeconfigError, name: &str) -> ApiError {
    ApiError::Other(match error {
        KubeconfigError::ReadConfig(error, path) => {
            format!("cannot read the kubeconfig {}: {error}", path.display())
        }
        KubeconfigError::FindPath => {
            "cannot find a kubeconfig: there is no home directory".to_owned()
        }
        // The error itself may quote a part of the file, which contains keys.
        KubeconfigError::Parse(error) => {
            let line = error.location().map(|location| format!(" at line {}", location.line()));
            format!("cannot parse {name}: invalid kubeconfig{}", line.unwrap_or_default())
        }
        _ => format!("cannot parse {name}: invalid kubeconfig"),
    })
}

/// Returns the name of a context, by default of the current one, and its cluster.
pub fn cluster_of_context<'a>(
    kubeconfig: &'a Kubeconfig,
    context: Option<&'a str>,
) -> Option<(&'a str, &'a kube::config::Cluster)> {
    let name = context.or(kubeconfig.current_context.as_deref())?;
    let context = kubeconfig.contexts.iter().find(|entry| entry.name == name)?.context.as_ref()?;
    let cluster = kubeconfig.clusters.iter().find(|entry| entry.name == context.cluster)?;
    Some((name, cluster.cluster.as_ref()?))
}
