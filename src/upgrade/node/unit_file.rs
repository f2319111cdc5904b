//! The files of a systemd service, which decide how it starts the next time.

use std::collections::BTreeMap;
use std::fs;

use crate::layout::Root;
use kup_host::module_utils::{Context, commands, shell_words};

/// Characters before a command that change how systemd runs it.
const PREFIXES: [char; 5] = ['-', '@', ':', '+', '!'];

/// The assignments in a unit and its drop-ins.
pub(crate) struct UnitFile(Vec<(String, String)>);

impl UnitFile {
    /// Returns None if the host has no such unit.
    pub(crate) fn read(context: &Context, name: &str) -> Option<Self> {
        // With the variable, it also finds the drop-ins that systemd has not loaded yet.
        let systemctl =
            commands::command(context, "systemctl").ok()?.env("SYSTEMCTL_INSTALL_CLIENT_SIDE", "1");
        let output = systemctl.args(["cat", name]).with_query_timeout().run().ok()?;
        output.success().then(|| Self::parse(&output.stdout))
    }

    pub(crate) fn parse(text: &str) -> Self {
        Self(assignments(text))
    }

    pub(crate) fn environment(&self, root: Root) -> BTreeMap<String, String> {
        let own = self.setting("Environment").into_iter().flat_map(words);
        let own = own.filter_map(|word| assignment(&word));
        let files = self.setting("EnvironmentFile").into_iter().flat_map(|path| {
            let text = fs::read_to_string(root.path(path.trim_start_matches('-')));
            assignments(&text.unwrap_or_default())
        });

        let files = files.map(|(name, value)| (name, value.replace(['"', '\''], "")));
        own.chain(files).collect()
    }

    /// Returns the program and the arguments in `ExecStart`, with the values of its variables. Returns None if it starts
    /// another program than the named one, or has a specifier such as `%H`.
    pub(crate) fn command(&self, name: &str, root: Root) -> Option<(String, Vec<String>)> {
        let command = self.setting("ExecStart").pop()?;
        let command = words(&shell_words::expand_variables(command, &self.environment(root)));
        let (program, arguments) = command.split_first()?;

        // systemd leaves out the variables that are not set.
        let arguments: Vec<_> =
            arguments.iter().filter(|word| !word.starts_with('$')).cloned().collect();
        let is_known = program.ends_with(name) && !arguments.iter().any(|word| word.contains('%'));
        is_known.then(|| (program.trim_start_matches(PREFIXES).to_owned(), arguments))
    }

    /// Returns the reason why systemd could not start it, as a clause about the unit.
    pub(crate) fn defect(&self, root: Root) -> Option<String> {
        if self.setting("ExecStart").is_empty() {
            return Some("is masked, or has no ExecStart".to_owned());
        }

        ["EnvironmentFile", "ExecStartPre", "ExecStart"].into_iter().find_map(|setting| {
            // With a dash, the start does not depend on it.
            let required =
                self.setting(setting).into_iter().filter(|value| !value.starts_with('-'));
            let mut paths = required
                .filter_map(|value| words(value.trim_start_matches(PREFIXES)).into_iter().next());
            let is_plain = |path: &str| path.starts_with('/') && !path.contains(['%', '*']);
            let missing = paths.find(|path| is_plain(path) && !root.path(path).exists())?;
            Some(format!("has {missing} in {setting}, which does not exist"))
        })
    }

    /// Returns the values of a setting. An empty one resets the list.
    fn setting(&self, name: &str) -> Vec<&str> {
        let values = self.0.iter().filter(|(key, _)| key == name).map(|(_, value)| value.as_str());
        let values: Vec<_> = values.collect();
        values.rsplit(|value| value.is_empty()).next().unwrap_or_default().to_vec()
    }
}

/// Returns the lines `NAME=VALUE` of a unit or a file of variables, with their continuation lines.
fn assignments(text: &str) -> Vec<(String, String)> {
    let lines = text.lines().filter(|line| !line.trim_start().starts_with(['#', ';']));
    let text = lines.collect::<Vec<_>>().join("\n").replace("\\\n", " ");
    text.lines().filter_map(assignment).collect()
}

fn assignment(line: &str) -> Option<(String, String)> {
    let (name, value) = line.split_once('=')?;
    Some((name.trim().to_owned(), value.trim().to_owned()))
}

fn words(text: &str) -> Vec<String> {
    shell_words::split(text).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::FakeNode;

    const UNIT: &str = r#"# /usr/lib/systemd/system/kubelet.service
[Service]
ExecStart=/usr/bin/kubelet --replaced

# /usr/lib/systemd/system/kubelet.service.d/10-kubeadm.conf
[Service]
Environment="CONFIG_ARGS=--config=/a.yaml --v=2" "EXTRA_ARGS=--overridden"
EnvironmentFile=-/missing
EnvironmentFile=-/etc/default/kubelet
ExecStart=
ExecStart=/usr/bin/kubelet $CONFIG_ARGS $UNSET \
    $EXTRA_ARGS
"#;

    #[test]
    fn arguments_come_from_the_unit_and_its_files() {
        let node = FakeNode::new();
        node.write("/etc/default/kubelet", "EXTRA_ARGS=\"--a b \\\n--c=d\"\n#EXTRA_ARGS=--old\n");

        let command = |unit| UnitFile::parse(unit).command("kubelet", node.root());
        let (_, found) = command(UNIT).expect("arguments");

        assert_eq!(found, ["--config=/a.yaml", "--v=2", "--a", "b", "--c=d"]);
        assert_eq!(command("ExecStart=/opt/wrapper.sh"), None);
        assert_eq!(command("ExecStart=/usr/bin/kubelet --hostname-override=%H"), None);
    }

    #[test]
    fn only_a_required_file_that_is_missing_is_a_defect() {
        let node = FakeNode::new();
        node.write("/usr/bin/kubelet", "");
        let defect = |line: &str| UnitFile::parse(&format!("{UNIT}{line}")).defect(node.root());

        for harmless in
            ["", "ExecStartPre=-/gone", "ExecStartPre=mkdir /a", "EnvironmentFile=/%H.env"]
        {
            assert_eq!(defect(harmless), None, "{harmless}");
        }
        for line in
            ["ExecStartPre=+/gone a", "EnvironmentFile=/gone", "ExecStart=\nExecStart=/gone"]
        {
            assert!(
                defect(line).is_some_and(|defect| defect.starts_with("has /gone in")),
                "{line}"
            );
        }
        assert!(defect("ExecStart=").is_some());
    }
}
