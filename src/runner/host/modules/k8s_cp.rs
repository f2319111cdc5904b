//! `k8s_cp`: copies files to containers and from them.

use std::fs::{self, File};
use std::path::{Component, Path, PathBuf};

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value as Json;

use crate::module_utils::args::{Flag, HostPath, Text};
use crate::module_utils::k8s::Library;
use crate::module_utils::k8s::kubectl;
use crate::module_utils::process::{Output, Process};
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Diff, Failure, Group, Locking, Module, Outcome, Repeat,
    commands, file_diff, files,
};

/// Copies files or directories to a container, or from it. Needs the program `kubectl` on the host, and `tar` in the
/// container that gets files.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct K8sCp {
    /// Namespace of the pod.
    namespace: Text,
    /// Name of the pod.
    pod: Text,
    /// Container. Required if the pod has several.
    container: Option<Text>,
    /// Path in the container.
    remote_path: Text,
    /// Path on the host. Excludes `content`.
    local_path: Option<HostPath>,
    /// Text of the file in the container. Excludes `local_path`.
    content: Option<Text>,
    /// Direction of the copy. Default: `to_pod`.
    #[serde(default)]
    state: State,
    /// Does not keep owners and permissions in the container. Default: false.
    #[serde(default)]
    no_preserve: Flag,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
enum State {
    #[default]
    ToPod,
    FromPod,
}

impl Module for K8sCp {
    const DECLARATION: Declaration =
        Declaration::new("k8s_cp", Repeat::Converges, Locking::None, ClusterEffect::Changes)
            .with_groups(&[Group::K8s])
            .connecting_with(Library::Python);

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let options = kubectl::options(context, &self.namespace.0)?;
        let container = Container { task: &self, options, context };
        match (self.state, &self.local_path, &self.content) {
            (_, Some(_), Some(_)) => {
                Err(Failure::new("parameters are mutually exclusive: local_path|content"))
            }
            (State::FromPod, None, _) => Err(Failure::new(
                "state is from_pod but all of the following are missing: local_path",
            )),
            (_, None, None) => {
                Err(Failure::new("one of the following is required: local_path, content"))
            }
            (State::FromPod, Some(path), _) => {
                container.check()?;
                container.copy_from(path)
            }
            (State::ToPod, Some(path), _) => {
                container.check()?;
                container.copy_file(path)
            }
            (State::ToPod, None, Some(text)) => {
                container.check()?;
                container.copy_text(&text.0)
            }
        }
    }
}

fn copied(result: String, diffs: impl IntoIterator<Item = Diff>) -> Outcome {
    diffs.into_iter().fold(Outcome::changed(true).with("result", result), Outcome::with_diff)
}

fn diff(name: &str, before: &[u8], after: &[u8]) -> Diff {
    let diff = file_diff::between(before, after, file_diff::LIMIT);
    Diff { before_header: name.to_owned(), after_header: name.to_owned(), ..diff }
}

/// The container of a task.
struct Container<'a> {
    task: &'a K8sCp,
    /// Options of kubectl that select its cluster and namespace.
    options: Vec<String>,
    context: &'a Context,
}

impl Container<'_> {
    /// Checks that the pod has the container, or only one.
    fn check(&self) -> Result<(), Failure> {
        let mut words = vec!["get".to_owned(), "pod".to_owned(), self.task.pod.0.clone()];
        words.extend(self.options.clone());
        words.push("--output=json".to_owned());
        let output = commands::run(self.context, "kubectl", words)?;
        if !output.success() {
            let (namespace, pod) = (&self.task.namespace.0, &self.task.pod.0);
            let reason = output.stderr.trim();
            return Err(Failure::new(format!(
                "Namespace={namespace} Kind=Pod Name={pod}: Failed requested object: {reason}"
            )));
        }
        let pod: Json = serde_json::from_str(&output.stdout)
            .map_err(|error| Failure::new(format!("cannot parse the pod: {error}")))?;
        let of = |key: &str| pod.pointer(key).and_then(Json::as_array).into_iter().flatten();
        let mut states = of("/status/initContainerStatuses").chain(of("/status/containerStatuses"));
        let Some(Text(name)) = &self.task.container else {
            return match states.count() {
                0 | 1 => Ok(()),
                _ => Err(Failure::new(
                    "Pod contains more than 1 container, option 'container' should be set",
                )),
            };
        };
        let state = states.find(|state| state.get("name").and_then(Json::as_str) == Some(name));
        match state.map(|state| state.get("started") == Some(&Json::Bool(true))) {
            Some(true) => Ok(()),
            Some(false) => Err(Failure::new(format!("Pod container {name} is not started"))),
            None => Err(Failure::new(format!("Pod has no container {name}"))),
        }
    }

    /// Returns the arguments of kubectl that run a command in the container.
    fn exec(&self, with_input: bool, command: &[&str]) -> Vec<String> {
        let mut words = vec!["exec".to_owned()];
        words.extend(with_input.then(|| "--stdin".to_owned()));
        words.extend(self.options.clone());
        words.extend(self.task.container.iter().map(|name| format!("--container={}", name.0)));
        words.extend([self.task.pod.0.clone(), "--".to_owned()]);
        words.extend(command.iter().map(|word| (*word).to_owned()));
        words
    }

    fn run(&self, command: &[&str]) -> Result<Output, Failure> {
        commands::run(self.context, "kubectl", self.exec(false, command))
    }

    fn copy_file(&self, from: &Path) -> Result<Outcome, Failure> {
        let remote = &self.task.remote_path.0;
        if !from.exists() {
            let msg = format!("{} does not exist in local filesystem", from.display());
            return Err(Failure::new(msg));
        }
        let mut to = remote.trim_end_matches('/').to_owned();
        if self.run(&["test", "-d", remote])?.success()
            && let Some(name) = from.file_name()
        {
            to = format!("{to}/{}", name.to_string_lossy());
        }
        let is_shown = self.context.diff && from.is_file();
        let local = || file_diff::beginning(from, file_diff::LIMIT);
        let diff = is_shown.then(|| Ok(diff(&to, &self.beginning(&to)?, &local()))).transpose()?;
        if !self.context.check {
            self.send(&to, |path| {
                let copied = commands::run(
                    self.context,
                    "cp",
                    [Path::new("-a"), Path::new("--"), from, path],
                )?;
                match copied.success() {
                    true => Ok(()),
                    false => Err(Failure::new(copied.stderr.trim())),
                }
            })?;
        }
        let from = from.display();
        let result = format!("{from} successfully copied into remote Pod into {remote}");
        Ok(copied(result, diff))
    }

    fn copy_text(&self, text: &str) -> Result<Outcome, Failure> {
        let remote = &self.task.remote_path.0;
        if self.run(&["test", "-d", remote])?.success() {
            return Err(Failure::new(
                "When content is specified, remote path should not be an existing directory",
            ));
        }
        let shown = || Ok(diff(remote, &self.beginning(remote)?, text.as_bytes()));
        let diff = self.context.diff.then(shown).transpose()?;
        if !self.context.check {
            self.send(remote, |path| files::write_private(path, &mut text.as_bytes()))?;
        }
        let result = format!("Content successfully copied into {remote} on remote Pod");
        Ok(copied(result, diff))
    }

    /// Returns as much of a file in the container as a diff needs; a missing file is empty.
    fn beginning(&self, path: &str) -> Result<Vec<u8>, Failure> {
        let text = self.run(&["head", "-c", &(file_diff::LIMIT + 1).to_string(), path])?.stdout;
        // Bytes that are not UTF-8 have been replaced.
        Ok(text.replace(char::REPLACEMENT_CHARACTER, "\0").into_bytes())
    }

    /// Copies a file to this path in the container. `create` creates it in a directory of this host.
    fn send(
        &self,
        to: &str,
        create: impl FnOnce(&Path) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let name = Path::new(to.trim_start_matches('/'));
        if !name.components().all(|part| matches!(part, Component::Normal(_))) {
            return Err(Failure::new(format!("cannot copy to the path '{to}'")));
        }
        let root = self.context.scratch.join("k8s_cp");
        let path = root.join(name);
        let parent = path.parent().unwrap_or(&root);
        fs::create_dir_all(parent).map_err(|error| files::cannot("create", parent, &error))?;
        let sent = create(&path).and_then(|()| self.send_archive(&root, name, to));
        // It may contain secrets.
        let _ = fs::remove_dir_all(&root);
        sent
    }

    fn send_archive(&self, root: &Path, name: &Path, to: &str) -> Result<(), Failure> {
        let mut unpack = vec!["tar"];
        if self.task.no_preserve.0 {
            unpack.extend(["--no-same-permissions", "--no-same-owner"]);
        }
        unpack.extend(["-xmf", "-"]);
        if to.starts_with('/') {
            unpack.extend(["-C", "/"]);
        }
        let script = r#""$0" -C "$1" -cf - -- "$2" | { shift 2; exec "$@"; }"#;
        let output = Process::shell(script)
            .in_context(self.context)
            .arg(commands::program(self.context, "tar")?)
            .args([root, name])
            .arg(commands::program(self.context, "kubectl")?)
            .args(self.exec(true, &unpack))
            .run()?;
        match output.success() {
            true => Ok(()),
            false => Err(Failure::new(format!(
                "Failed to copy local file/directory into Pod due to: {}",
                output.stderr.trim()
            ))),
        }
    }

    fn copy_from(&self, to: &Path) -> Result<Outcome, Failure> {
        let remote = self.task.remote_path.0.as_str();
        if !self.run(&["test", "-e", remote])?.success() {
            let msg = format!("{remote} does not exist in remote pod filesystem");
            return Err(Failure::new(msg));
        }
        let mut diffs = Vec::new();
        if self.run(&["test", "-d", remote])?.success() {
            let found = self.run(&["find", remote, "-type", "f"])?;
            if !found.success() {
                return Err(Failure::new(found.stderr.trim()));
            }
            let all: Vec<_> = found.stdout.lines().collect();
            if all.is_empty() {
                let warning = format!("No file found from directory '{remote}' into remote Pod.");
                return Ok(Outcome::default().with("warning", warning));
            }
            // As with `cp -r`, an existing directory gets the copied one.
            let root = Path::new(remote);
            let root = if to.is_dir() { root.parent().unwrap_or(root) } else { root };
            for file in all {
                let name = Path::new(file).strip_prefix(root).unwrap_or(Path::new(file));
                self.fetch(file, &to.join(name), &mut diffs)?;
            }
        } else {
            self.fetch(remote, to, &mut diffs)?;
        }
        let result = format!("{remote} successfully copied locally into {}", to.display());
        Ok(copied(result, diffs))
    }

    fn fetch(&self, file: &str, to: &Path, diffs: &mut Vec<Diff>) -> Result<(), Failure> {
        if self.context.diff {
            let before = file_diff::beginning(to, file_diff::LIMIT);
            diffs.push(diff(&to.display().to_string(), &before, &self.beginning(file)?));
        }
        if self.context.check {
            return Ok(());
        }
        let parent = to.parent().unwrap_or(to);
        fs::create_dir_all(parent).map_err(|error| files::cannot("create", parent, &error))?;
        fs::create_dir_all(&self.context.scratch)
            .map_err(|error| files::cannot("create", &self.context.scratch, &error))?;
        let received: PathBuf = self.context.scratch.join("k8s_cp.file");
        let output = Process::shell(r#"exec "$@" > "$0""#)
            .in_context(self.context)
            .arg(&received)
            .arg(commands::program(self.context, "kubectl")?)
            .args(self.exec(false, &["cat", file]))
            .run()?;
        let written = match output.success() {
            true => File::open(&received)
                .map_err(|error| files::cannot("read", &received, &error))
                .and_then(|mut file| files::write(to, &mut file, None, self.context.unsafe_writes)),
            false => {
                Err(Failure::new(format!("Failed to copy file from Pod: {}", output.stderr.trim())))
            }
        };
        let _ = fs::remove_file(&received);
        written
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::module_utils::Reply;
    use crate::module_utils::testing::FakeHost;

    /// A kubectl whose container has the root directory `pod` of the host.
    const KUBECTL: &str = r#"
case "$1" in
get) echo '{"status": {"containerStatuses": [{"name": "web", "started": true}, {"name": "log"}]}}'; exit ;;
esac
while [ "$1" != -- ]; do shift; done
shift
case "$1" in
test) exec /usr/bin/test "$2" "$POD$3" ;;
find) cd "$POD" && /usr/bin/find ".$2" -type f | /usr/bin/sed 's/^[.]//' ;;
head) exec /usr/bin/head -c "$3" "$POD$4" ;;
cat) exec /bin/cat "$POD$2" ;;
tar) exec /bin/tar -xmf - -C "$POD" ;;
esac"#;

    fn host() -> FakeHost {
        let mut host = FakeHost::new().program("kubectl", KUBECTL);
        for program in ["cp", "tar"] {
            host = host.program(program, &format!("exec /bin/{program} \"$@\""));
        }
        let pod = host.path("pod");
        fs::create_dir_all(pod.join("etc/app")).expect("create directories");
        fs::write(pod.join("etc/app/a.conf"), [0, 159, 10]).expect("write a file");
        host.context.environment.insert("POD".to_owned(), pod.display().to_string());
        host
    }

    fn run(host: &FakeHost, mut arguments: Json) -> Reply {
        for (name, value) in [("namespace", "shop"), ("pod", "web-0"), ("container", "web")] {
            if arguments.get(name).is_none() {
                arguments[name] = json!(value);
            }
        }
        let module: K8sCp = serde_json::from_value(arguments).expect("arguments");
        module.run(&host.context)
    }

    #[test]
    fn files_and_texts_are_copied_to_the_container() {
        let host = host();
        let local = host.path("local file");
        fs::write(&local, "one").expect("write a file");
        run(&host, json!({"local_path": local, "remote_path": "/etc/app/"})).expect("copied");
        run(&host, json!({"local_path": local, "remote_path": "/new/b"})).expect("copied");
        run(&host, json!({"content": "two", "remote_path": "/etc/c"})).expect("copied");
        let read = |name: &str| fs::read_to_string(host.path("pod").join(name)).expect("a file");
        assert_eq!(["etc/app/local file", "new/b", "etc/c"].map(read), ["one", "one", "two"]);
        assert!(!host.context.scratch.join("k8s_cp").exists());
    }

    #[test]
    fn files_and_directories_are_copied_from_the_container() {
        let host = host();
        let (file, new) = (host.path("a"), host.path("new"));
        let from = |local: &Path, remote: &str| {
            run(&host, json!({"state": "from_pod", "local_path": local, "remote_path": remote}))
        };
        from(&file, "/etc/app/a.conf").expect("copied");
        from(&new, "/etc/app").expect("copied");
        from(&new, "/etc/app").expect("copied");
        for copy in [file, new.join("a.conf"), new.join("app/a.conf")] {
            assert_eq!(fs::read(copy).expect("a file"), [0, 159, 10]);
        }
        let missing = from(&new, "/none").expect_err("must fail");
        assert_eq!(missing.msg, "/none does not exist in remote pod filesystem");
    }

    #[test]
    fn diff_shows_text_files_in_check_mode() {
        let mut host = host();
        (host.context.check, host.context.diff) = (true, true);
        fs::write(host.path("pod/etc/b"), "one").expect("write a file");
        let diff = |arguments| run(&host, arguments).expect("checked").diff.remove(0);
        let sent = diff(json!({"content": "two", "remote_path": "/etc/b"}));
        assert_eq!(sent, Diff::of("/etc/b", "one", "two"));
        let from = |remote| {
            diff(json!({"state": "from_pod", "local_path": host.path("b"), "remote_path": remote}))
        };
        assert_eq!(from("/etc/b").after, "one");
        assert_eq!(from("/etc/app").skipped.src_binary, Some(1));
        assert!(!host.path("b").exists());
    }

    #[test]
    fn wrong_containers_and_paths_are_refused() {
        let host = host();
        let refused = |arguments: Json| run(&host, arguments).expect_err("must fail").msg;
        let text =
            |container: Json| json!({"content": "a", "remote_path": "/a", "container": container});
        assert_eq!(refused(text(json!("db"))), "Pod has no container db");
        assert_eq!(refused(text(json!("log"))), "Pod container log is not started");
        assert!(refused(text(Json::Null)).starts_with("Pod contains more than 1 container"));
        let directory = json!({"content": "a", "remote_path": "/etc"});
        assert!(refused(directory).starts_with("When content is specified"));
        let outside = refused(json!({"content": "a", "remote_path": "/../../a"}));
        assert_eq!(outside, "cannot copy to the path '/../../a'");
        assert!(refused(json!({"remote_path": "/a"})).starts_with("one of the following"));
    }
}
