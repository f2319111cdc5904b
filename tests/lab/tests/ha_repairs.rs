//! Certificates of three control plane nodes.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::thread;

use crate::harness::{KUBECTL, Lab, repairs};

#[test]
fn expired_cluster_comes_back() {
    repairs::renew_expired(&Lab::new(3, 1));
}

#[test]
fn nobody_notices_a_renewal() {
    let lab = Lab::new(3, 1);
    lab.start_app();
    let users = lab.start_users(&["app"]);
    let writes = format!(
        "for n in $(seq 3000); do [ -e /root/stop ] && break; \
         {KUBECTL} --request-timeout=10s label --overwrite namespace default n=$n 2>&1; sleep 0.3; done"
    );

    let answers = thread::scope(|scope| {
        let answers = scope.spawn(|| lab.ssh("cp1", &writes));
        let renewed = catch_unwind(AssertUnwindSafe(|| repairs::renew(&lab, &Lab::user())));
        lab.ssh("cp1", "touch /root/stop");
        println!("{}", renewed.expect("a renewal"));
        answers.join().expect("the writes")
    });

    let (written, failed): (Vec<_>, Vec<_>) =
        answers.lines().partition(|line| line.ends_with("labeled"));
    assert!(written.len() > 30 && failed.is_empty(), "{} writes, and {failed:?}", written.len());
    users.assert_unnoticed();
}
