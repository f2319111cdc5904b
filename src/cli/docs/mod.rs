//! Documentation of modules and settings, from their declarations.

pub(crate) mod module_docs;
#[cfg(test)]
pub(crate) mod module_lists;
#[cfg(test)]
pub(crate) mod reference;
#[cfg(test)]
mod suggestions;
