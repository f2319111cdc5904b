//! `make demo` and the lab on machines that differ from this one. Scripts on the PATH stand in for their programs.

use crate::support::test::Test;

const PROJECT: &str = env!("CARGO_MANIFEST_DIR");

/// Returns a machine with a current Rust, on which one more program is a script.
fn machine_with(program: &str, script: &str) -> Test {
    let test = Test::new();
    for (name, script) in
        [("rustc", "echo rustc 1.200.0"), ("sudo", "shift; exec \"$@\""), (program, script)]
    {
        test.executable(&format!("bin/{name}"), &format!("#!/bin/sh\n{script}\n"));
    }
    let path = format!("{}:{}", test.path("bin").display(), std::env::var("PATH").expect("PATH"));
    test.env("PATH", path).env("KUP_LAB_DIR", test.path("lab"))
}

#[test]
fn demo_gives_the_reason_and_the_recording_where_it_cannot_run() {
    for (program, script, reason) in [
        ("uname", "echo Darwin", "its cluster needs Linux, and this is Darwin"),
        ("uname", "[ $1 = -s ] && echo Linux || echo Linux aarch64", "it is Linux aarch64"),
        ("rustc", "echo rustc 1.63.0", "has found 1.63.0"),
        ("rustc", "exit 127", "has found none"),
        ("unshare", "exit 1", "namespaces"),
        ("df", "echo 2G", "has 2 GB free"),
        ("cat", "echo MemAvailable: 1048576 kB", "it has 1024 MB of memory"),
        ("ip", "echo 10.0.0.0/8 dev vpn", "overlaps the lab's addresses"),
    ] {
        let demo = machine_with(program, script).program(format!("{PROJECT}/tests/demo/run"));

        demo.code(1)
            .stderr_contains(reason)
            .stderr_contains("make test")
            .stderr_contains("docs/demo/upgrade.svg")
            .run();

        assert!(!demo.path("lab/downloads").exists());
    }
}

#[test]
fn lab_uses_the_public_mirror_unless_apt_has_one() {
    let mirror = |sources: &str| {
        let script = format!(". {PROJECT}/tests/lab/lib/packages.sh; debian_mirror");
        machine_with("apt-get", &format!("echo '{sources}'"))
            .program("bash")
            .arg("-c")
            .arg(script)
            .run()
            .stdout
    };

    assert_eq!(
        mirror("bookworm Vendor http://vendor.example\nbookworm Debian http://own.example"),
        "http://own.example\n"
    );
    for sources in ["noble Ubuntu http://own.example", "trixie Debian http://own.example", ""] {
        assert!(mirror(sources).ends_with(".debian.org/debian/\n"), "{sources}");
    }
}
