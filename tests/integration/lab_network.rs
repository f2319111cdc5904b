//! The lab's bridge next to firewalls, other bridges and routes, each in a network namespace of the test.

use crate::support::test::Test;

/// A kernel cannot be without the module for one namespace, so these functions stand in for that.
const WITHOUT_MODULE: &str = "has_bridge_filter() { false; }; has_bridge_filter_module() { true; }
    modprobe() { echo \"$@\" >loaded; }";

/// Returns a command that runs a script with the lab's functions.
fn in_namespace(script: &str) -> Test {
    let project = env!("CARGO_MANIFEST_DIR");
    let script = format!(
        r#"for part in {project}/tests/lab/lib/*.sh; do . "$part"; done
        LAB=. PATH=$PATH:/usr/sbin; {WITHOUT_MODULE}; {script}"#
    );
    let lab = Test::new().file("index", "3\n").without_env("KUP_LAB_NETWORK");
    lab.program("unshare").args("--net bash -euo pipefail -c").arg(script)
}

#[test]
fn rules_exist_only_for_the_own_bridge_until_it_is_removed() {
    let firewall = "iptables-nft -P FORWARD DROP; iptables-nft -A INPUT -j DROP";
    let list = |file: &str| format!("iptables-nft -S >{file}");
    let [before, up, down] = ["before", "up", "down"].map(list);
    let steps = format!("{before}; bridge_up; bridge_up; {up}; bridge_down; {down}");

    let lab = in_namespace(&format!("{firewall}; {steps}"));
    lab.stderr_contains("loading the kernel module")
        .stderr_contains("adding a rule until lab down")
        .run();
    assert_eq!(
        lab.read("up").lines().filter(|line| line.starts_with("-A")).collect::<Vec<_>>(),
        [
            "-A INPUT -d 10.77.3.1/32 -i kup3 -j ACCEPT",
            "-A INPUT -j DROP",
            "-A FORWARD -i kup3 -o kup3 -j ACCEPT"
        ]
    );
    assert_eq!(lab.read("down"), lab.read("before"));

    let open = in_namespace(&steps);
    open.run();
    assert_eq!(open.read("up"), open.read("before"));
}

#[test]
fn module_is_loaded_unless_it_would_cut_off_another_bridge() {
    let with_rules =
        |rules: &str| in_namespace(&format!("ip link add br0 type bridge; {rules}; bridge_up"));
    let drop = "iptables-nft -P FORWARD DROP";
    let advice = "iptables-nft -I FORWARD -i br0 -o br0 -j ACCEPT";
    let docker = "iptables-nft -N DOCKER; iptables-nft -A FORWARD -j DOCKER; iptables-nft -A DOCKER -i br0 -j ACCEPT";

    for rules in [drop, "iptables-nft -A FORWARD -j DROP"] {
        let lab = with_rules(rules);
        lab.code(1).stderr_contains("would cut off the bridge br0").stderr_contains(advice).run();
        assert_eq!(lab.read("loaded"), "");
    }
    for rules in [":".to_owned(), format!("{drop}; {advice}"), format!("{drop}; {docker}")] {
        let lab = with_rules(&rules);
        lab.run();
        assert_eq!(lab.read("loaded"), "br_netfilter\n");
    }
}

#[test]
fn route_is_refused_only_when_it_overlaps() {
    let with_route = |route: &str| {
        in_namespace(&format!(
            "check_network; bridge_up; ip link add vpn up type bridge; ip route add {route} dev vpn; address_needs"
        ))
    };

    for route in ["10.0.0.0/8", "10.77.0.0/16", "10.77.9.5", "10.77.9.0/24 table 52"] {
        with_route(route).stdout_contains("KUP_LAB_NETWORK=172.29").run();
        with_route(route).env("KUP_LAB_NETWORK", "172.29").stdout("").run();
    }
    for route in ["default", "0.0.0.0/1", "10.78.0.0/16"] {
        with_route(route).stdout("").run();
    }
    for network in ["172.29.0.0/16", "8.8", "10.244", "10.100", "10.300"] {
        with_route("default")
            .env("KUP_LAB_NETWORK", network)
            .code(1)
            .stderr_contains("invalid KUP_LAB_NETWORK")
            .run();
    }
}
