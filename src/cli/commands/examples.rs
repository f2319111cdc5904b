//! The example in the help of each command.

const EXAMPLES: &[&str] = &[
    "bluegreen -e bluegreen_switch=switch.yml -i inventory.yml",
    "clean -i inventory.yml",
    "completions bash",
    "config dump",
    "deprecations --to 1.36 manifests",
    "doc kubectl_drain",
    "etcd status -i inventory.yml",
    "help upgrade",
    "init --only kubeadm/packages.yml",
    "inventory --graph -i inventory.yml",
    "man pages",
    "operator",
    "plan --to minor -i inventory.yml",
    "precheck --context production",
    "reconfigure settings.yml -i inventory.yml",
    "recover backups/20261218T183200Z -i inventory.yml",
    "rehearse --to 1.36 -e rehearse_backup=backups/20261218T183200Z -i rehearsal.yml",
    "replay",
    "report --format html",
    "restore-resources -e restore_resources=backups/20261218T183200Z/resources -i inventory.yml",
    "resume",
    "rollback -i inventory.yml",
    "run all -m ping -i inventory.yml",
    "runs",
    "schema vars",
    "show",
    "status",
    "trial --to minor -i inventory.yml",
    "upgrade --to minor -i inventory.yml",
    "vault encrypt secrets.yml",
    "versions",
    "watch",
];

/// Returns the words after the program's name. Most procedures need only an inventory.
pub(super) fn find(command: &str) -> String {
    let own = EXAMPLES.iter().find(|example| example.split(' ').next() == Some(command));
    own.map_or_else(|| format!("{command} -i inventory.yml"), |example| (*example).to_owned())
}

#[cfg(test)]
mod tests {
    #[test]
    fn each_command_accepts_its_example() {
        let errors: Vec<_> = crate::cli::commands::all()
            .iter()
            .filter_map(|command| {
                Some(
                    command
                        .definition()
                        .try_get_matches_from(super::find(command.name).split(' '))
                        .err()?
                        .to_string(),
                )
            })
            .collect();
        assert!(errors.is_empty(), "{}", errors.concat());
    }
}
