//! Access to a copy that keeps running.

use std::io::Write;

use serde_yaml::Value as Yaml;

use crate::actions::{Context, Error};
use crate::kubernetes::server_of;
use crate::secret::Secret;

/// Writes a kubeconfig for the copy, which only this user can read, and waits until the run is interrupted. Then the
/// file is deleted.
pub(super) async fn wait(
    context: &Context,
    admin_conf: &Secret,
    address: &(String, u16),
) -> Result<(), Error> {
    let directory = context.session.pool.private_directory();
    let directory = directory.map_err(|error| {
        Error::failed(format!("cannot create a directory for the kubeconfig: {error}"))
    })?;
    let path = directory.path().join("trial.conf");
    let text = for_copy(admin_conf, address)?;
    let write = || -> std::io::Result<()> {
        let mut file = tempfile::NamedTempFile::new_in(directory.path())?;
        file.write_all(text.expose().as_bytes())?;
        file.persist(&path)?;
        Ok(())
    };
    write().map_err(|error| Error::failed(format!("cannot write {}: {error}", path.display())))?;
    context.message(format!(
        "the copy runs until you press Ctrl-C; in another terminal:\nexport KUBECONFIG={}",
        path.display()
    ));
    std::future::pending().await
}

/// Returns the kubeconfig with the address of the copy. Its certificate is that of the cluster.
fn for_copy(admin_conf: &Secret, (host, port): &(String, u16)) -> Result<Secret, Error> {
    let name = server_of(admin_conf)?.0;
    let wrong =
        |error: serde_yaml::Error| Error::failed(format!("cannot read admin.conf: {error}"));
    let mut config: Yaml = serde_yaml::from_str(admin_conf.expose()).map_err(wrong)?;
    let clusters = config.get_mut("clusters").and_then(Yaml::as_sequence_mut);
    for cluster in clusters.into_iter().flatten().filter_map(|one| one.get_mut("cluster")) {
        cluster["server"] = format!("https://{host}:{port}").into();
        cluster["tls-server-name"] = name.clone().into();
    }
    serde_yaml::to_string(&config).map(Secret::new).map_err(wrong)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kubeconfig_has_the_address_of_the_copy() {
        let admin = "apiVersion: v1\nkind: Config\ncurrent-context: a\n\
            clusters: [{name: a, cluster: {server: 'https://10.0.0.1:6443'}}]\n\
            contexts: [{name: a, context: {cluster: a, user: a}}]\nusers: [{name: a, user: {}}]\n";
        let text =
            for_copy(&Secret::new(admin), &("127.0.0.1".to_owned(), 7000)).expect("a kubeconfig");
        assert!(text.expose().contains("server: https://127.0.0.1:7000"), "{}", text.expose());
        assert!(text.expose().contains("tls-server-name: 10.0.0.1"), "{}", text.expose());
    }
}
