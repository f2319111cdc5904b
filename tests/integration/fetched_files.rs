//! The mode of files that `fetch` creates.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use crate::support::test::Test;

#[test]
fn fetched_file_is_private_except_under_the_name_of_ansible() {
    let play =
        "- {hosts: all, gather_facts: false, tasks: [fetch: {src: key, dest: copy, flat: true}]}";
    for (name, mode) in
        [("kup-play", 0o600), ("ansible-playbook", 0o666 & !kup_host::system::umask())]
    {
        let test = Test::new().file("site.yml", play).file("key", "secret");
        test.env("KUP_PLAY_ANSIBLE_COMPAT", "2.18")
            .named(name)
            .args("site.yml -i w1, -c local")
            .run();
        assert_eq!(
            fs::metadata(test.path("copy")).unwrap().permissions().mode() & 0o777,
            mode,
            "{name}"
        );
    }
}
