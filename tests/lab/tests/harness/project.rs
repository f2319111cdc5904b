//! An Ansible project that was not made for kup-play.

use super::Lab;
use crate::support::test::Test;

const CONFIGURATION: &str = "[defaults]
inventory = inventories/prod
strategy = free
no_log = true
task_timeout = 5
stdout_callback = community.general.unixy
callbacks_enabled = profile_tasks
gathering = smart
inject_facts_as_vars = false
[inventory]
host_pattern_mismatch = error
[tags]
skip = backup
";
/// Variables with which the project has installed the cluster.
const VARIABLES: &str = "cluster_name: cluster.local
containerd_version: 1.5.11
kube_version: 1.28.2
kubeadm_patches: []
";

/// Returns a user in a project whose inventory is a directory with the lab's hosts.
pub(super) fn user(lab: &Lab) -> Test {
    let user = Lab::user()
        .file("ansible.cfg", CONFIGURATION)
        .file("inventories/prod/hosts.yml", lab.read_inventory())
        .file("inventories/prod/group_vars/all.yml", VARIABLES);
    user.current_dir(user.directory())
}
