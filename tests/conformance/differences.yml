# Cases that differ on purpose, with the reason.
import_tasks_missing: "error at load, with its location (exit code 4)"
meta_unknown: "error at load, with its location (exit code 4)"
playbook_import_missing: "error at load, with its location (exit code 4)"
role_missing: "error at load, with its location (exit code 4)"
template_syntax_error: "error at load, with its location (exit code 4)"
play_order_unknown: "error at load, with its location (exit code 4 instead of 5)"
play_strategy_unknown: "error at load, with its location (exit code 4 instead of 1)"
module_argument_missing: "arguments are checked at load (exit code 4); in Ansible the task fails"
module_arguments_wrong: "arguments are checked at load (exit code 4); in Ansible the task fails"
module_file: "arguments are checked at load (exit code 4); in Ansible the task fails"
play_vars_files_missing: a missing file in vars_files is an error; Ansible ignores it
cli_start_at_task_glob: with --start-at-task, a play without gather_facts gathers no facts; in Ansible it does
handler_missing: if a task notifies an unknown handler, its result is printed before the run ends
include_tasks_bad_file: the include fails on its hosts; Ansible ends the run
include_role_part_missing: the include fails on its hosts; Ansible ends the run
check_mode_values: if check_mode is null, the option of the run applies; Ansible changes the host
include_tasks_missing_rescued: a rescued include is counted only as rescued; Ansible also counts it as failed
include_vars_forms: a directory of variables is also searched in vars/ next to the playbook
reporter_json: results of items have no invocation and no internal keys
ansible_inventory_constructed_no_lookups: a forbidden lookup causes a warning; Ansible silently drops the variable
files_with_mark: the lookups file and template remove a byte-order mark
module_pam_limits: a diff names the file
module_copy: results have the properties of the file even if nothing changed, and neither src nor md5sum
