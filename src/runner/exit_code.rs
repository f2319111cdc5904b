//! Exit codes, which are those of Ansible.

/// An error other than a failed task: a missing file, an unknown handler.
pub const ERROR: u8 = 1;
/// A host failed. Also: the command line cannot be parsed.
pub const FAILED: u8 = 2;
/// A host was unreachable. Also: a playbook or inventory cannot be parsed.
pub const PARSE: u8 = 4;
/// Options contradict each other, or a setting is invalid.
pub const OPTIONS: u8 = 5;
/// The user stopped the run.
pub const INTERRUPTED: u8 = 99;
