//! An upgrade that rolls itself back after its last node.

use serde_json::json;

use crate::harness::{Lab, assert_has};
use crate::support::versions::{new, number, old};

#[test]
fn failed_verification_rolls_back() {
    let lab = Lab::new(1, 1);
    lab.create_shop();
    let before = lab.objects();

    // The image of the verification's pod does not exist.
    let variables = json!({"kube_version": new(), "verify_image": "docker.io/library/none:1", "rollback_on": {"verify_failed": true}});
    let output =
        lab.kup("upgrade-or-rollback.yml").arg("-e").arg(variables.to_string()).code(2).run();

    assert_has(
        &output,
        &[&format!("the cluster was rolled back to {}: Start a test pod", number(old()))],
    );
    lab.assert_version(old());
    lab.assert_objects(&before);
}
