//! The keywords that the built-in playbooks depend on, and that `kup-play doc` explains.

/// A keyword of playbooks.
pub(crate) struct Keyword {
    pub name: &'static str,
    pub description: &'static str,
    pub example: &'static str,
}

pub(crate) const ALL: [Keyword; 4] = [
    Keyword {
        name: "serial",
        description: "Runs a play on one batch of hosts after another, as in Ansible. It is a number, a percentage, or a list \
                      of both, whose last entry repeats. The built-in playbooks take it from the setting `worker_serial`.",
        example: "- hosts: kube_node\n  serial: [1, 25%]\n  max_fail_percentage: 0",
    },
    Keyword {
        name: "stand_ins",
        description: "Names the hosts that can replace a play's own hosts. If `--limit` leaves the play without hosts, it \
                      runs on the first of these that the limit selects, or else on the first of them. Ansible lacks it.",
        example: "- hosts: kube_control_plane[0]\n  stand_ins: kube_control_plane",
    },
    Keyword {
        name: "rescued_when",
        description: "Sets the condition under which a block's `rescue` handles a failure. It is evaluated for the first host \
                      before the block. If it is false, `rescue` runs without `ansible_failed_task`, and the host stays \
                      failed. Ansible lacks it.",
        example: "- block: [command: /usr/local/bin/your-step]\n  rescue: [import_tasks: tasks/failure.yml]\n  \
                  rescued_when: rollback_automatically",
    },
    Keyword {
        name: "repeat_playbook",
        description: "Runs the playbook again after its last play, without the variables that its tasks have set. It is an \
                      action of `meta`. Ansible lacks it.",
        example: "- meta: repeat_playbook\n  when: not kup.is_last_round",
    },
];

/// Returns the upgrade that the guide to editing writes from scratch.
pub(crate) fn whole_playbook() -> Option<&'static str> {
    let guide = include_str!("../../../docs/guides/edit-playbooks.md");
    let (_, section) = guide.split_once("## An upgrade of your own")?;
    Some(section.split_once("```yaml\n")?.1.split_once("```")?.0)
}
