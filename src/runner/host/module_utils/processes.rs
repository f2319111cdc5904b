//! Lists the processes of the host, including those in containers.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs;
use std::time::{Duration, SystemTime};

/// Clock ticks per second in `/proc/PID/stat`, which are the same on all architectures.
const TICKS: f64 = 100.0;

/// The id of a process, and its command line.
type Entry = (u32, Vec<u8>);

thread_local! {
    static SNAPSHOT: RefCell<Option<Vec<Entry>>> = const { RefCell::new(None) };
}

/// A list of the processes that answers all searches of this thread until it is dropped. Each search would otherwise
/// read a file of every process. Code that starts or stops processes, or waits for one, must not hold it.
#[must_use]
pub struct Snapshot(());

impl Snapshot {
    pub fn take() -> Self {
        SNAPSHOT.set(Some(read_all().collect()));
        Self(())
    }
}

impl Drop for Snapshot {
    fn drop(&mut self) {
        SNAPSHOT.set(None);
    }
}

/// Returns the PID and the command line of each process; arguments are NUL-terminated.
pub fn all() -> impl Iterator<Item = (u32, Vec<u8>)> {
    let snapshot = SNAPSHOT.with_borrow(Clone::clone);
    let current = snapshot.is_none().then(read_all);
    snapshot.into_iter().flatten().chain(current.into_iter().flatten())
}

fn read_all() -> impl Iterator<Item = (u32, Vec<u8>)> {
    fs::read_dir("/proc").into_iter().flatten().flatten().filter_map(|entry| {
        let number = entry.file_name().to_str()?.parse().ok()?;
        // A process that has exited in the meantime, or is a zombie, has no command line.
        let words = fs::read(entry.path().join("cmdline")).ok()?;
        (!words.is_empty()).then_some((number, words))
    })
}

/// Returns whether a command line runs the program of the given name, in any directory.
pub fn is_program(words: &[u8], name: &str) -> bool {
    let program = words.split(|byte| *byte == 0).next().unwrap_or_default();
    program.rsplit(|byte| *byte == b'/').next() == Some(name.as_bytes())
}

/// Returns the PIDs of a program.
pub fn by_program(name: &str) -> Vec<u32> {
    all().filter(|(_, words)| is_program(words, name)).map(|(number, _)| number).collect()
}

/// Returns the process with the command line of a manifest, in which the kubelet replaces variables. Other programs of the
/// same name may run on the host.
pub fn by_command(command: &[String]) -> Option<u32> {
    let is_own = |line: &[u8]| {
        let words = || line.strip_suffix(b"\0").unwrap_or(line).split(|byte| *byte == 0);
        let is_equal = |(own, word): (&String, &[u8])| own.as_bytes() == word || own.contains("$(");
        words().count() == command.len() && command.iter().zip(words()).all(is_equal)
    };
    all().find(|(_, line)| is_own(line)).map(|(process, _)| process)
}

/// Returns the PIDs of a program in the namespace of this process. Other ones can be those of nodes in containers.
pub fn outside_of_containers(name: &str) -> impl Iterator<Item = u32> {
    let namespace = |process: &str| fs::read_link(format!("/proc/{process}/ns/pid")).ok();
    let own = namespace("self");
    by_program(name).into_iter().filter(move |id| namespace(&id.to_string()) == own)
}

/// Returns the arguments of a process, without its program.
pub fn arguments(process: u32) -> Vec<String> {
    words(process, "cmdline").into_iter().skip(1).collect()
}

/// Returns the variables with which a process has started.
pub fn environment(process: u32) -> BTreeMap<String, String> {
    let pairs = words(process, "environ").into_iter().filter_map(|word| {
        let (name, value) = word.split_once('=')?;
        Some((name.to_owned(), value.to_owned()))
    });
    pairs.collect()
}

/// Returns the strings in a file of a process; none if it has exited.
fn words(process: u32, file: &str) -> Vec<String> {
    let bytes = fs::read(format!("/proc/{process}/{file}")).unwrap_or_default();
    String::from_utf8_lossy(&bytes).split_terminator('\0').map(str::to_owned).collect()
}

/// Returns the time at which a process has started.
pub fn started(process: u32) -> Option<SystemTime> {
    SystemTime::now().checked_sub(Duration::try_from_secs_f64(age(process)?).ok()?)
}

/// Returns for how many seconds a process has been running.
pub fn age(process: u32) -> Option<f64> {
    let stat = fs::read_to_string(format!("/proc/{process}/stat")).ok()?;
    let uptime = fs::read_to_string("/proc/uptime").ok()?;
    Some(uptime.split(' ').next()?.parse::<f64>().ok()? - start_time(&stat)?)
}

/// Returns the start of a process in seconds after the start of the host.
fn start_time(stat: &str) -> Option<f64> {
    // The name in parentheses may contain spaces. The start time is the 22nd field.
    let (_, fields) = stat.rsplit_once(')')?;
    let ticks: f64 = fields.split_whitespace().nth(19)?.parse().ok()?;
    Some(ticks / TICKS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn program_is_recognized_by_its_first_argument() {
        assert!(is_program(b"etcd\0--name=cp1\0", "etcd"));
        assert!(is_program(b"/usr/local/bin/etcd\0", "etcd"));
        assert!(!is_program(b"etcdctl\0get\0", "etcd"));
        assert!(!is_program(b"vi\0etcd\0", "etcd"));
    }

    #[test]
    fn process_list_contains_this_test() {
        assert!(all().any(|(number, _)| number == std::process::id()));
    }

    #[test]
    fn later_process_is_listed_only_after_the_snapshot_is_dropped() {
        let snapshot = Snapshot::take();
        let mut child = std::process::Command::new("sleep").arg("60").spawn().expect("a process");
        let id = child.id();
        let is_listed = || all().any(|(number, _)| number == id);
        // A process has no command line until the kernel has loaded its program.
        while fs::read(format!("/proc/{id}/cmdline")).expect("a command line").is_empty() {
            std::thread::yield_now();
        }

        assert!(!is_listed());
        assert!(all().any(|(number, _)| number == std::process::id()));
        drop(snapshot);
        assert!(is_listed());

        child.kill().and_then(|()| child.wait()).expect("its end");
    }

    #[test]
    fn start_time_is_found_after_a_name_with_spaces() {
        let stat = "7 (a (b) c) S 1 7 7 0 -1 4194560 1 0 0 0 3 2 0 0 20 0 1 0 12345 1 1";
        assert_eq!(start_time(stat), Some(123.45));
    }

    #[test]
    fn age_of_this_test_is_known() {
        let age = age(std::process::id()).expect("an age");
        assert!((-1.0..3600.0).contains(&age), "{age}");
    }
}
