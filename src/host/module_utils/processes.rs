//! Lists the processes of the host, including those in containers.

use std::fs;

/// Returns the PID and the command line of each process; arguments are NUL-terminated.
pub fn all() -> impl Iterator<Item = (u32, Vec<u8>)> {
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

/// Returns the PIDs of a program in the namespace of this process. Other ones can be those of nodes in containers.
pub fn outside_of_containers(name: &str) -> impl Iterator<Item = u32> {
    let namespace = |process: &str| fs::read_link(format!("/proc/{process}/ns/pid")).ok();
    let own = namespace("self");
    by_program(name).into_iter().filter(move |id| namespace(&id.to_string()) == own)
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
}
