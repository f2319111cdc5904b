//! Commands on a pseudo-terminal, made by `script` of util-linux.

use std::io::{Read, Write};
use std::process::Stdio;
use std::time::Duration;

use super::run::Output;
use super::test::Test;

impl Test {
    /// Runs kup-play on a terminal of 100 columns. Each prompt is answered with its keys when it is
    /// shown; all of them have to be.
    pub(crate) fn run_on_terminal(&self, answers: &[(&str, &str)]) -> Output {
        let words =
            [self.program.as_os_str()].into_iter().chain(self.arguments.iter().map(AsRef::as_ref));
        let arguments = words.map(|word| word.to_str().expect("UTF-8"));
        let arguments = shlex::try_join(arguments).expect("an argument has a zero byte");
        let line = format!("stty cols 100 rows 40; exec {arguments}");
        let on_exit = self.notify_observer();
        let script = self.program("script").with(|test| test.arguments.clear());
        let mut script = script
            .command()
            .args(["-q", "-e", "-c", &line, "/dev/null"])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("cannot run script");
        let mut input = script.stdin.take().expect("a pipe");
        let mut output = script.stdout.take().expect("a pipe");
        let (mut shown, mut answered) = (Vec::new(), 0);
        let mut answers = answers.iter().peekable();
        let mut part = [0; 4096];
        while let Ok(length @ 1..) = output.read(&mut part) {
            shown.extend_from_slice(&part[..length]);
            let text = String::from_utf8_lossy(&shown).into_owned();
            while let Some((prompt, keys)) =
                answers.next_if(|(prompt, _)| text[answered..].contains(prompt))
            {
                answered += text[answered..].find(prompt).expect("the prompt") + prompt.len();
                // The terminal drops keys that arrive before its echo is off.
                std::thread::sleep(Duration::from_millis(300));
                input.write_all(keys.as_bytes()).expect("cannot type");
            }
        }
        let stdout = String::from_utf8_lossy(&shown).into_owned();
        assert_eq!(answers.next(), None, "prompt not shown: {stdout}");
        let status = script.wait().expect("cannot wait for script");
        let output = Output { code: status.code(), stdout, stderr: String::new() };
        on_exit(&output);
        output
    }
}
