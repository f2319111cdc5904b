//! Options that all repairs share, and the format of any procedure.

use clap::Args;

use super::Format;
use super::common::Common;
use super::playbook::LockOptions;

#[derive(Debug, Args)]
pub(crate) struct FormatOptions {
    /// Output format; with json, standard output has only the report of the run and its plan
    #[arg(long, value_enum, default_value_t = Format::Text, conflicts_with_all = ["list_hosts", "syntax_check"])]
    pub format: Format,
}

#[derive(Debug, Args)]
pub(crate) struct RepairOptions {
    /// Start without a prompt
    #[arg(short, long)]
    pub yes: bool,

    #[command(flatten)]
    pub output: FormatOptions,

    #[command(flatten)]
    pub common: Common,

    #[command(flatten)]
    pub lock: LockOptions,
}
