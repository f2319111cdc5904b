use super::*;
use kup_host::module_utils::testing::FakeHost;

/// Runs `service` of its directory as the main process of a unit.
const SYSTEMCTL: &str = r#"cd "${0%/*}"; pid=$(cat pid)
case "$1 $3" in
stop*) kill $pid; while [ -e /proc/$pid/exe ]; do sleep 0.01; done ;;
restart*)
    "$0" stop
    "$PWD/service" 600 >/dev/null 2>&1 </dev/null &
    echo $! >pid
    while [ -e /proc/$!/exe ] && ! [ /proc/$!/exe -ef service ]; do sleep 0.01; done ;;
"show MainPID" | "show ExecMainStartTimestampMonotonic") echo "$3=$pid" ;;
"show SubState") [ -e /proc/$pid/exe ] && echo SubState=running || echo SubState=failed ;;
esac
true"#;

/// A service whose binary is `sleep`, with a tool next to it.
struct Host {
    fake: FakeHost,
    root: PathBuf,
    can_return: bool,
}

impl Health for Host {
    fn check(&self) -> Result<(), Failure> {
        let text = fs::read(self.service().running().unwrap_or_default()).unwrap_or_default();
        if text.ends_with(b"works") { Ok(()) } else { Err(Failure::new("it does not answer")) }
    }

    fn check_return(&self, _: &Path) -> Result<(), Failure> {
        if self.can_return { Ok(()) } else { Err(Failure::new("the data are converted")) }
    }
}

impl Host {
    fn new() -> Self {
        let fake = FakeHost::new().program("systemctl", SYSTEMCTL);
        let host = Self { root: fake.path("root"), fake, can_return: true };
        host.write("service", "/bin/sleep", "old works");
        host.write("tool", "/bin/true", "old");
        host.service().restart().expect("started");
        host
    }

    /// Writes a binary with a text at its end.
    fn write(&self, name: &str, program: &str, text: &str) -> PathBuf {
        let contents = [fs::read(program).expect("a binary"), text.into()].concat();
        let mode = Mode::from_bits(0o755);
        let writing = Writing { mode: Some(&mode), ..Writing::default() };
        write_with(&self.fake.path(name), &mut contents.as_slice(), &writing).expect("written");
        self.fake.path(name)
    }

    fn service(&self) -> Service<'_> {
        Service { name: "service", context: &self.fake.context }
    }

    fn replacement(&self) -> Replacement<'_> {
        let root = Root::new(&self.root);
        Replacement { service: self.service(), health: self, time: Duration::ZERO, root }
    }

    /// Returns the new tool, a tool that the host lacks, and the new binary of the service.
    fn files(&self, program: &str, text: &str) -> Vec<File> {
        let file = |name: &str, program, text| File {
            source: self.write(&format!("new-{name}"), program, text),
            target: self.fake.path(name),
        };
        vec![
            file("tool", "/bin/true", "new"),
            file("added", "/bin/true", "new"),
            file("service", program, text),
        ]
    }

    fn apply(&self, program: &str, text: &str) -> Result<(), Failure> {
        let mut files = self.files(program, text);
        let program = files.pop().expect("a binary");
        self.replacement().apply(files, program)
    }

    #[track_caller]
    fn assert_runs(&self, version: &str) {
        let has = |name: &str, text: &str| {
            fs::read(self.fake.path(name)).is_ok_and(|bytes| bytes.ends_with(text.as_bytes()))
        };
        assert!(has("service", &format!("{version} works")) && has("tool", version));
        assert_eq!(self.fake.path("added").exists(), version == "new");
        let process = self.service().running();
        assert!(process.is_some() && !self.replacement().directory().exists());
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        self.service().stop().expect("stopped");
    }
}

#[test]
fn service_keeps_new_files_only_if_it_works() {
    let host = Host::new();
    for (program, text) in [("/bin/false", "new"), ("/bin/sleep", "new hangs")] {
        let failure = host.apply(program, text).expect_err("a failure");

        assert!(failure.msg.ends_with("The previous service runs again"), "{failure}");
        host.assert_runs("old");
    }

    assert_eq!(host.apply("/bin/sleep", "new works"), Ok(()));
    host.assert_runs("new");
}

#[test]
fn previous_files_stay_away_when_data_are_converted() {
    let mut host = Host::new();
    host.can_return = false;

    let failure = host.apply("/bin/sleep", "new hangs").expect_err("a failure");

    assert!(failure.msg.contains("the data are converted"), "{failure}");
    assert!(fs::read(host.fake.path("service")).expect("a file").ends_with(b"new hangs"));
    assert!(host.service().running().is_some());
}

#[test]
fn interruption_at_any_step_leaves_one_working_version() {
    for (program, text) in
        [("/bin/sleep", "new works"), ("/bin/sleep", "new hangs"), ("/bin/false", "new")]
    {
        for (installed, is_restarted) in (0..=3).flat_map(|count| [(count, false), (count, true)]) {
            let host = Host::new();
            let files = host.files(program, text);
            host.replacement().keep(&files).expect("kept");
            for file in &files[..installed] {
                install(&file.source, &file.target).expect("installed");
            }
            if is_restarted {
                host.service().restart().expect("restarted");
            }

            assert_eq!(host.replacement().settle(), Ok(true));

            let is_new = installed == 3 && is_restarted && text == "new works";
            host.assert_runs(if is_new { "new" } else { "old" });
            assert_eq!(host.replacement().settle(), Ok(false));
        }
    }
}
