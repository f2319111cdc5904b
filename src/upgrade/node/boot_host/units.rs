//! The kubelet and the container runtime, if a boot would not start them, and a firewall that it would start.

use super::{Host, Obstacle, Subject};
use kup_host::module_utils::{Context, commands};

/// Properties of a unit that name the units which start it.
const STARTERS: [&str; 5] = ["WantedBy", "RequiredBy", "BoundBy", "TriggeredBy", "UpheldBy"];
/// Units of container runtimes, each with a part of its socket's address.
const RUNTIMES: [(&str, &str); 3] =
    [("containerd", "containerd"), ("crio", "crio"), ("cri-docker", "cri-dockerd")];

/// `endpoint` is the address of the kubelet's runtime.
pub(super) fn check(context: &Context, host: &Host, endpoint: &str) -> Vec<Obstacle> {
    let runtime = RUNTIMES.iter().find(|(_, part)| endpoint.contains(part)).map(|(unit, _)| *unit);
    let units = runtime.into_iter().chain(["kubelet"]);
    let obstacles = units.filter(|unit| is_left_out(context, unit)).map(|unit| Obstacle {
        subject: Subject::Unit,
        is_certain: !host.has_script_with(&format!("start {unit}")),
        evidence: format!("the unit {unit} is not enabled, so a boot does not start it"),
        command: format!("systemctl unmask {unit} && systemctl enable {unit}"),
    });
    obstacles.collect()
}

pub(super) fn stopped_firewall(context: &Context) -> Option<Obstacle> {
    let words = ["show", "--property=UnitFileState,ActiveState", "firewalld"];
    let output = commands::query(context, "systemctl", words)?;
    let has = |property: &str| output.lines().any(|line| line == property);

    (has("UnitFileState=enabled") && has("ActiveState=inactive")).then(|| Obstacle {
        subject: Subject::Unit,
        is_certain: false,
        evidence:
            "firewalld is stopped, but a boot starts it, and it may block the cluster's ports"
                .to_owned(),
        command: "systemctl disable firewalld".to_owned(),
    })
}

fn is_left_out(context: &Context, unit: &str) -> bool {
    let properties = format!("--property=UnitFileState,{}", STARTERS.join(","));
    let Some(output) = commands::query(context, "systemctl", ["show", &properties, unit]) else {
        return false;
    };
    let value = |name: &str| {
        let mut lines = output.lines();
        lines.find_map(|line| line.strip_prefix(name)?.strip_prefix('=')).unwrap_or_default()
    };

    match value("UnitFileState") {
        "masked" | "enabled-runtime" => true,
        "disabled" | "linked" => STARTERS.iter().all(|name| value(name).is_empty()),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::super::found;
    use super::*;
    use kup_host::module_utils::testing::FakeHost;

    #[test]
    fn only_a_stopped_firewall_is_reported() {
        for (state, is_reported) in [("inactive", true), ("active", false)] {
            let script = format!("echo UnitFileState=enabled; echo ActiveState={state}");
            let fake = FakeHost::new().program("systemctl", &script);

            assert_eq!(stopped_firewall(&fake.context).is_some(), is_reported);
        }
    }

    #[test]
    fn disabled_unit_is_an_obstacle_unless_another_starts_it() {
        let script =
            "echo UnitFileState=disabled; [ $3 = kubelet ] || echo WantedBy=docker.service";
        let fake = FakeHost::new().program("systemctl", script);

        let found =
            found(&[], |host| check(&fake.context, host, "unix:///run/containerd/containerd.sock"));

        assert_eq!(
            found,
            [(true, "the unit kubelet is not enabled, so a boot does not start it".to_owned())]
        );
    }
}
