//! The filters `vault` and `unvault`.

use crate::binary;
use crate::secret::Secret;
use crate::template::python::call::{Call, Plugin};
use crate::template::{TemplateError, Value, python};
use crate::vault::{Envelope, Vault, is_vault};

pub(super) const FILTERS: &[Plugin] = &[
    Plugin::new("vault", &["data", "secret", "salt", "vault_id", "wrap_object", "vaultid"], vault),
    Plugin::new("unvault", &["vault", "secret", "vault_id", "vaultid"], unvault),
];

/// Returns the vault ID in the arguments. The default is that of Ansible's filters.
fn id_of(call: &Call) -> String {
    let id = call.text_or("vault_id", "filter_default");
    call.text_or("vaultid", &id)
}

fn vault(call: &mut Call) -> Result<Value, TemplateError> {
    let secret = Secret::new(call.text("secret")?);
    let text = python::text(call.value()?);
    let salt = call.some("salt").map(python::text);
    let salt = salt.as_ref().map(String::as_bytes);
    let envelope = Envelope::seal(&binary::to_bytes(text), &secret, Some(&id_of(call)), salt);
    Ok(Value::from(envelope.to_string()))
}

fn unvault(call: &mut Call) -> Result<Value, TemplateError> {
    let secret = Secret::new(call.text("secret")?);
    let text = python::text(call.value()?);
    if !is_vault(text.as_bytes()) {
        return Ok(Value::from(text));
    }
    let vault = Vault::new(vec![(id_of(call), secret)]);
    let revealed =
        vault.reveal(&text).map_err(|error| call.error(format!("Unable to decrypt: {error}")))?;
    Ok(Value::from(revealed.expose()))
}
