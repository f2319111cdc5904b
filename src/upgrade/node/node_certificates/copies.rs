//! Copies of `admin.conf` in home directories.
//!
//! Anybody can write a kubeconfig that looks like one, and must not get the new key. So a copy has the key of `admin.conf`,
//! or belongs to a user who can read that file.

use std::path::{Path, PathBuf};

use super::list::{self, Entry, Fate};
use crate::kubeconfig::{Kubeconfig, User};
use kup_host::module_utils::Failure;
use kup_host::module_utils::files::write_private;
use kup_host::module_utils::users::{self, Database};

pub(super) struct Copy {
    path: PathBuf,
    file: Kubeconfig,
    /// Position of the administrator among its users.
    user: usize,
}

/// Finds the copies of the present `admin.conf`, and of the `previous` one.
pub(super) fn find(trusted: Option<&str>, previous: Option<&str>) -> Vec<Copy> {
    let is_renewed = list::of_kubeadm().iter().any(|entry| entry.path == list::admin_conf());
    let originals = [Kubeconfig::read(&list::admin_conf()), previous.and_then(Kubeconfig::parse)];
    let originals: Vec<_> = originals.into_iter().flatten().filter(|_| is_renewed).collect();
    let mut found: Vec<Copy> = Vec::new();
    for account in users::all(Database::Users) {
        let [name, _, id, _, _, home, ..] = account.split(':').collect::<Vec<_>>()[..] else {
            continue;
        };
        let path = Path::new(home).join(".kube/config");
        let is_known = |other: &Path| other.canonicalize().ok() == path.canonicalize().ok();
        if is_known(&list::admin_conf()) || found.iter().any(|copy| is_known(&copy.path)) {
            continue;
        }
        let Some(file) = Kubeconfig::read(&path) else { continue };
        let is_trusted = id == "0" || Some(name) == trusted;
        let user = file
            .users()
            .position(|user| originals.iter().any(|it| is_copy(&file, user, it, is_trusted)));
        found.extend(user.map(|user| Copy { path, file, user }));
    }
    found
}

fn is_copy(file: &Kubeconfig, user: User, original: &Kubeconfig, is_trusted: bool) -> bool {
    let Some(admin) = original.users().next() else { return false };
    let name = |user: User| user.certificate().map(|it| it.common_name);
    user.key == admin.key
        || is_trusted
            && name(user) == name(admin)
            && file.authority_of(user) == original.authority_of(admin)
}

impl Copy {
    pub(super) fn entry(&self) -> Entry {
        let expires =
            self.file.users().nth(self.user).and_then(User::certificate).map(|it| it.expires);
        Entry {
            name: "copy of admin.conf".to_owned(),
            path: self.path.clone(),
            expires,
            fate: Fate::Renewed,
        }
    }

    /// Replaces only the credentials: the file can have another server, and other clusters.
    pub(super) fn renew(self) -> Result<PathBuf, Failure> {
        let admin = Kubeconfig::read(&list::admin_conf());
        let users =
            self.file.users().nth(self.user).zip(admin.as_ref().and_then(|it| it.users().next()));
        let (old, new) = users.ok_or_else(|| Failure::new("cannot read the renewed admin.conf"))?;
        let text =
            self.file.text.replace(old.certificate, new.certificate).replace(old.key, new.key);
        write_private(&self.path, &mut text.as_bytes())?;
        Ok(self.path)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kubeconfig(key: &str, authority: &str) -> Kubeconfig {
        let text = format!(
            "{{clusters: [{{name: c, cluster: {{certificate-authority-data: {authority}}}}}],
              contexts: [{{context: {{cluster: c, user: u}}}}],
              users: [{{name: u, user: {{client-certificate-data: public, client-key-data: {key}}}}}]}}"
        );
        Kubeconfig::parse(&text).expect("a kubeconfig")
    }

    #[test]
    fn copy_needs_the_key_or_a_trusted_owner() {
        let original = kubeconfig("secret", "own");
        for (key, authority, is_trusted, expected) in [
            ("secret", "own", false, true),
            ("guessed", "own", false, false),
            ("earlier", "own", true, true),
            ("earlier", "other", true, false),
        ] {
            let file = kubeconfig(key, authority);
            let user = file.users().next().expect("a user");
            assert_eq!(is_copy(&file, user, &original, is_trusted), expected, "{key} {authority}");
        }
    }
}
