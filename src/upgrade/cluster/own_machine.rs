//! The machine on which this program runs, which can be a node of the cluster.

use std::env;

use kup_host::module_utils::kernels;

/// Returns whether the host with this ID of its boot is this machine, however it is connected. A pod does not count: the drain
/// moves it away before its node is rebooted.
pub(crate) fn has_boot_id(boot_id: &str) -> bool {
    env::var_os("KUBERNETES_SERVICE_HOST").is_none()
        && kernels::boot_id().is_ok_and(|own| own == boot_id)
}
