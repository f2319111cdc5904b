//! Runs of kup-play on the cluster.

use serde_json::json;

use super::{Cluster, process, wait};
use crate::support::run::{Output, Run};
use crate::support::test::Test;
use crate::support::versions::{minor, new};

/// All hosts are this machine. The settings keep the playbooks away from its packages and its power switch.
const INVENTORY: &str = "
[kube_control_plane]
cp1

[kube_node]
w1
w2

[all:vars]
ansible_connection=local
ansible_become=false
kube_repository=keep
maintenance_packages=false
maintenance_reboot=never
verify_settle=0
";

impl Cluster {
    /// Returns a new user, who has the inventory, a kubeconfig, and journals of their own.
    pub(crate) fn user(&self) -> Test {
        let test = Test::new().file("inventory", INVENTORY);
        test.file("kubeconfig", &self.control_plane.kubeconfig)
            .unprivileged()
            .env("ANSIBLE_INVENTORY", test.path("inventory"))
            .env("ANSIBLE_GATHERING", "explicit")
            .env("K8S_AUTH_KUBECONFIG", test.path("kubeconfig"))
    }

    /// Returns a new certificate and key of an administrator.
    pub(crate) fn issue_certificate(&self) -> [String; 2] {
        self.control_plane.issue_certificate()
    }

    /// Returns the real kubectl, for this cluster.
    pub(crate) fn kubectl(&self) -> Test {
        let test = Test::new().file("kubeconfig", &self.control_plane.kubeconfig);
        test.program(process::binary("kubectl")).env("KUBECONFIG", test.path("kubeconfig"))
    }

    /// Returns the command with which a new user runs these tasks on some hosts.
    pub(crate) fn play(&self, hosts: &str, tasks: &str) -> Test {
        self.user().tasks(hosts, tasks)
    }
}

impl Test {
    /// Writes a playbook with one play, and adds its path to the arguments. The tasks can have any indentation.
    pub(crate) fn tasks(&self, hosts: &str, tasks: &str) -> Self {
        let tasks = textwrap::indent(&textwrap::dedent(tasks), "    ");
        self.playbook(&format!("- hosts: {hosts}\n  tasks:\n{tasks}"))
    }

    /// Returns the command for an upgrade to the next minor version, with default settings.
    pub(crate) fn upgrade(&self) -> Self {
        self.args("upgrade --yes --to").arg(minor(new()))
    }

    /// Returns the command for a maintenance that runs these tasks on each worker.
    pub(crate) fn maintenance(&self, tasks: &str) -> Self {
        let file = self.file("node.yml", textwrap::dedent(tasks)).path("node.yml");
        self.file("group_vars/kube_node.yml", json!({"node_tasks": file}).to_string())
            .args("maintenance --yes")
    }
}

impl Run {
    /// Waits until the command has printed this text, in which lines may be wrapped.
    #[track_caller]
    pub(crate) fn wait_for_message(&mut self, text: &str) {
        wait::for_ok(&format!("the message '{text}'"), || {
            let status = self.status();
            let output = self.output();
            if output.unwrapped().contains(text) {
                return Ok(());
            }
            assert!(status.is_none(), "{status:?} before the message '{text}':\n{output}");
            Err(output.to_string())
        });
    }

    /// Waits until the command exits, and checks its exit status.
    #[track_caller]
    pub(crate) fn exits_with(mut self, code: i32) -> Output {
        wait::for_ok("the end of the run", || {
            self.status().ok_or_else(|| self.output().to_string())
        });
        let output = self.end();
        assert_eq!(output.code, Some(code), "{output}");
        output
    }
}

impl Output {
    /// Checks that the command has printed this text, in which lines may be wrapped.
    #[track_caller]
    pub(crate) fn assert_message(&self, text: &str) {
        assert!(self.unwrapped().contains(text), "'{text}' is missing in:\n{self}");
    }

    #[track_caller]
    pub(crate) fn assert_no_message(&self, text: &str) {
        assert!(!self.unwrapped().contains(text), "'{text}' is unexpected in:\n{self}");
    }

    /// Parses standard output.
    #[track_caller]
    pub(crate) fn json(&self) -> serde_json::Value {
        serde_json::from_str(&self.stdout).unwrap_or_else(|error| panic!("{error}:\n{self}"))
    }
}
