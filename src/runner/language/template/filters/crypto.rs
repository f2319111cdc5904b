//! Filters for certificates.

use kup_host::module_utils::certificate::Document;
use serde_json::Value as Json;

use crate::template::python::call::{Call, Plugin};
use crate::template::{TemplateError, Value, from_json, python};

pub(super) const FILTERS: &[Plugin] =
    &[Plugin::new("x509_certificate_info", &["data", "name_encoding"], x509_certificate_info)];

/// The filter of community.crypto, which returns the properties of a certificate.
fn x509_certificate_info(call: &mut Call) -> Result<Value, TemplateError> {
    let value = call.value()?;
    let Some(text) = value.as_str() else {
        return Err(TemplateError::new(format!(
            "The community.crypto.x509_certificate_info input must be a text type, not <class '{}'>",
            python::type_name(value)
        )));
    };
    let certificate = Document::certificate(text).map_err(TemplateError::new)?;
    Ok(from_json(&Json::Object(certificate.properties)))
}
