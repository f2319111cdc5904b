//! The requirements of an upgrade after its precheck: working applications, and a password for its backup. The commands that only
//! ask report these as findings.

use crate::events::{HostResult, Status};
use crate::upgrade::precheck::{Finding, Id};

/// Tasks that check the applications.
pub(crate) const APP_CHECKS: &str = include_str!("../../../playbooks/tasks/app-checks.yml");

const BLOCK: &str = "\
- vars: {kup_checks: '{{ app_checks }}'}
  run_once: true
  ignore_errors: true
  ignore_unreachable: true
  block:
    - {backup_encryption: {state: checked}, when: backup_encrypt}
";

/// Returns tasks that check all of this, and whose failures do not end the play.
pub(super) fn tasks(app_checks: &str) -> String {
    BLOCK.to_owned() + &textwrap::indent(app_checks, "    ")
}

/// Returns the finding for a result of these tasks. Their messages can contain credentials.
pub(super) fn finding(result: &HostResult) -> Option<Finding> {
    if matches!(result.status, Status::Ok | Status::Changed | Status::Skipped) {
        return None;
    }
    if result.task.module == "backup_encryption" {
        let finding = Finding::warning(
            Id::BackupPasswordMissing,
            "backup_encrypt",
            "an upgrade would stop without a vault password",
        );
        return Some(finding.fix("add --vault-password-file FILE or --ask-vault-pass"));
    }
    let finding =
        Finding::error(Id::AppCheckFails, result.item.as_ref()?, "this entry of app_checks fails");
    Some(finding.fix("repair the application, or correct the entry"))
}
