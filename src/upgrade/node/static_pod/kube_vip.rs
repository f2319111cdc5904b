//! Moves the addresses that kube-vip holds away from a node whose API server is about to stop.
//!
//! kube-vip renews its Lease through the API server of its own node. Without that server it cannot hand the Lease over, and the
//! address is dead until the Lease expires. Told to terminate while the server runs, it releases the Lease at once.

use std::collections::BTreeMap;
use std::fs;
use std::net::{ToSocketAddrs, UdpSocket};
use std::time::Duration;

use crate::kubectl::Kubectl;
use crate::wait::{self, Limit};
use crate::{kubelet, layout, signal};
use kup_host::module_utils::{Context, processes, warnings};

const PROGRAM: &str = "kube-vip";
/// The kubelet restarts it at once, so it can win the election again. After the second time, the kubelet waits ten seconds.
const ATTEMPTS: usize = 2;
/// Time for it to release the Lease through the API, and then to remove the address. SIGKILL would leave both on this node.
const TIME_TO_END: Duration = Duration::from_secs(30);
/// Time for another node to take the address.
const HANDOVER: Limit = Limit::new(Duration::from_secs(20), Duration::from_millis(100));
/// Prints the node, the readiness and the images of each pod.
const COLUMNS: &str = "--output=custom-columns=:.spec.nodeName,:.status.containerStatuses[*].ready,:.spec.containers[*].image";

/// Lets another node take over, if this one runs kube-vip, and there is another. `is_served` tells whether the cluster's endpoint
/// answers.
pub(super) fn step_down(is_served: &dyn Fn() -> bool) {
    let Some((_, settings)) = instance() else { return };
    let scratch = tempfile::tempdir();
    let Ok(scratch) = scratch.as_ref().map(|directory| directory.path().to_owned()) else { return };
    let context = Context { scratch, ..Context::default() };

    let pods = Kubectl::new(&context, layout::ADMIN_CONF)
        .run(&["get", "pods", "--no-headers", COLUMNS], None);
    if pods.is_ok_and(|pods| has_peer(&pods.stdout, &kubelet::node_name(None))) {
        let address = settings.get("address").or(settings.get("vip_address"));
        let process = || instance().map(|(process, _)| process);
        let has_address = || address.is_some_and(|address| is_local(address));
        if !hand_over(HANDOVER, &process, &has_address, is_served) {
            warnings::add(format!(
                "kube-vip has not handed over {}: the address can be unavailable until its Lease expires",
                address.map_or("its address", String::as_str)
            ));
        }
    }
}

/// Returns the process of a kube-vip that takes part in an election, with its variables. With BGP, all nodes have the address.
fn instance() -> Option<(u32, BTreeMap<String, String>)> {
    processes::by_program(PROGRAM).into_iter().find_map(|process| {
        let text = fs::read_to_string(format!("/proc/{process}/environ")).ok()?;
        let variables = text.split('\0').filter_map(|variable| variable.split_once('='));
        let settings: BTreeMap<_, _> =
            variables.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();

        let is_on = |name: &str| settings.get(name).is_some_and(|value| value == "true");
        (is_on("vip_arp") || is_on("vip_leaderelection")).then_some((process, settings))
    })
}

/// Returns whether another node has a ready pod of kube-vip.
fn has_peer(pods: &str, own: &str) -> bool {
    pods.lines().any(|line| match line.split_whitespace().collect::<Vec<_>>()[..] {
        [node, "true", image] => {
            node != own && image.contains(PROGRAM) && !image.contains("cloud-provider")
        }
        _ => false,
    })
}

/// Returns whether this host has one of the addresses or names in a list with commas.
fn is_local(addresses: &str) -> bool {
    let resolved = addresses.split(',').flat_map(|address| (address.trim(), 0).to_socket_addrs());
    let mut resolved = resolved.flatten();
    resolved.any(|address| UdpSocket::bind(address).is_ok())
}

/// Returns whether the address has left this node. Also terminates an instance without the cluster's address, because it can hold
/// those of Services.
fn hand_over(
    limit: Limit,
    process: &dyn Fn() -> Option<u32>,
    has_address: &dyn Fn() -> bool,
    is_served: &dyn Fn() -> bool,
) -> bool {
    for _ in 0..ATTEMPTS {
        // An instance that was killed has left the address here, and only the next one can remove it.
        let mut found = None;
        wait::until(limit, || {
            found = process();
            found.is_some() || !has_address()
        });
        let Some(process) = found else { break };
        signal::terminate_within(process, TIME_TO_END);

        if !wait::until(limit, is_served) || !has_address() {
            break;
        }
    }
    !has_address()
}

#[cfg(test)]
mod tests {
    use std::cell::{Cell, RefCell};
    use std::process::Command;
    use std::thread;

    use super::*;

    /// Returns how often an instance is terminated that wins this many elections, and whether the address has left. The kubelet
    /// starts the second instance only after a while.
    fn terminations(wins: usize) -> (usize, bool) {
        let (looks, started, ends) =
            (Cell::new(0), RefCell::new(Vec::new()), RefCell::new(Vec::new()));
        let process = || {
            if looks.replace(looks.get() + 1) == 1 {
                return None;
            }
            let mut child = Command::new("sleep").arg("600").spawn().expect("a process");
            let id = child.id();
            started.borrow_mut().push(id);
            ends.borrow_mut().push(thread::spawn(move || child.wait().expect("a status")));
            Some(id)
        };
        let is_served = || {
            assert!(!started.borrow().iter().any(|id| signal::exists(*id)), "asked too early");
            true
        };

        let limit = Limit::from_attempts(3, Duration::ZERO);
        let has_left = hand_over(limit, &process, &|| started.borrow().len() <= wins, &is_served);

        let ends = ends.into_inner().into_iter().map(|end| end.join().expect("its end"));
        (ends.filter(|status| !status.success()).count(), has_left)
    }

    #[test]
    fn instance_that_wins_again_is_terminated_only_once_more() {
        assert_eq!([0, 1, 9].map(terminations), [(1, true), (2, true), (2, false)]);
    }

    #[test]
    fn address_moves_only_to_a_ready_instance_on_another_node() {
        let pods = "cp1 true ghcr.io/kube-vip/kube-vip:v1.0.0\ncp2 false ghcr.io/kube-vip/kube-vip:v1.0.0\n\
            w1 true ghcr.io/kube-vip/kube-vip-cloud-provider:v0.0.12\n";

        assert!(!has_peer(pods, "cp1") && has_peer(pods, "cp2"));
        assert!(is_local("127.0.0.1") && !is_local("192.0.2.1"));
        assert!(is_local("2001:db8::10, 127.0.0.1") && !is_local("192.0.2.1,2001:db8::10"));
    }
}
