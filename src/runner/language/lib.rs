//! The language of playbooks: YAML and JSON with the position of every value, templates, and encrypted
//! content.

pub mod binary;
pub mod collections;
pub mod encoding;
pub mod secret;
pub mod source;
pub mod template;
pub mod vault;
