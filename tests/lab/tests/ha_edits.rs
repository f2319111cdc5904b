//! Three furnished control plane nodes with containerd 2, over two minor versions, one at a time.

use crate::harness::furniture::{self, TRAITS};

#[test]
fn upgrades_and_rollback_keep_the_edits() {
    furniture::upgrade_and_roll_back(&furniture::furnished(3, &format!("{TRAITS},containerd-2")));
}
