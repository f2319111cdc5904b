//! `firewalld`: the firewall of Fedora, RHEL and SUSE, with `firewall-cmd`.

mod program;

use schemars::JsonSchema;
use serde::Deserialize;

use crate::module_utils::args::{Flag, Number, Text};
use crate::module_utils::changes::Changes;
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat,
};
use program::{Element, Firewall, Scope};

const TARGETS: [&str; 4] = ["default", "ACCEPT", "DROP", "%%REJECT%%"];

/// Adds or removes one thing that a zone of firewalld allows, or the zone itself. Uses `firewall-cmd`, or
/// `firewall-offline-cmd` while firewalld is stopped. A permanent change keeps `forward` of the zone, which Ansible
/// turns off. Removing a zone needs its name.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Firewalld {
    /// State: `enabled` or `disabled`; `present` and `absent` create or remove a zone, or set its `target`.
    state: State,
    /// Zone. Default: the default zone of the host.
    zone: Option<Text>,
    /// Changes the permanent configuration.
    #[serde(default)]
    permanent: Flag,
    /// Changes the running firewall. Default: `true`, unless `permanent` is set.
    #[serde(default)]
    immediate: Flag,
    /// Leaves out `immediate` while firewalld is stopped. Needs `permanent`.
    #[serde(default)]
    offline: Flag,
    /// Seconds after which the running firewall removes the rule.
    #[serde(default)]
    timeout: Number,
    /// Service, such as `https`.
    service: Option<Text>,
    /// Protocol, such as `ospf`.
    protocol: Option<Text>,
    /// Port or range with its protocol, such as `8081/tcp`.
    port: Option<Text>,
    /// A list with the port that is forwarded.
    port_forward: Option<Vec<PortForward>>,
    /// Rich rule.
    rich_rule: Option<Text>,
    /// Source network, such as `192.0.2.0/24`.
    source: Option<Text>,
    /// Interface of the zone.
    interface: Option<Text>,
    /// ICMP type to block.
    icmp_block: Option<Text>,
    /// Blocks all ICMP types except those of `icmp_block`.
    icmp_block_inversion: Option<Flag>,
    /// Masquerading.
    masquerade: Option<Flag>,
    /// Forwarding between interfaces of the zone.
    forward: Option<Flag>,
    /// Treatment of other packets: `default`, `ACCEPT`, `DROP` or `%%REJECT%%`.
    target: Option<Text>,
}

/// A forwarded port.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct PortForward {
    /// Source port.
    port: Text,
    /// Protocol: `tcp` or `udp`.
    proto: Text,
    /// Destination port.
    toport: Text,
    /// Destination address.
    toaddr: Option<Text>,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    Enabled,
    Disabled,
    Present,
    Absent,
}

impl State {
    fn name(self) -> &'static str {
        match self {
            Self::Enabled => "enabled",
            Self::Disabled => "disabled",
            Self::Present => "present",
            Self::Absent => "absent",
        }
    }
}

impl Module for Firewalld {
    const DECLARATION: Declaration =
        Declaration::new("firewalld", Repeat::Converges, Locking::None, ClusterEffect::None);

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let element = self.element()?;
        let firewall = Firewall::new(self.zone(), self.timeout.0, context)?;
        let scopes = self.scopes(firewall.is_running)?;
        let mut messages = Vec::new();
        let mut changes = Changes::default();
        if let Some((element, is_wanted)) = &element {
            if !element.is_in_running_firewall() && scopes.contains(&Scope::Running) {
                return Err(Failure::new(
                    "Zone operations must be permanent. Make sure you didn't set the 'permanent' flag to 'false' or \
                     the 'immediate' flag to 'true'.",
                ));
            }
            let operation = match scopes[..] {
                [Scope::Permanent] => "Permanent operation",
                [Scope::Running] => "Non-permanent operation",
                _ => "Permanent and Non-Permanent(immediate) operation",
            };
            messages.push(operation.to_owned());
            let mut different = Vec::new();
            for &scope in &scopes {
                if firewall.has(element, scope)? != *is_wanted {
                    different.push(scope);
                    changes.note(&format!("{element} ({scope})"), !is_wanted, *is_wanted);
                }
            }
            for &scope in different.iter().filter(|_| !context.check) {
                firewall.set(element, scope, *is_wanted).map_err(|mut failure| {
                    failure.msg = format!("{} {operation}{}", failure.msg, advice(&failure.msg));
                    failure
                })?;
            }
            if !changes.is_empty() {
                messages.push(self.describe(element, *is_wanted, &firewall)?);
            }
        }
        if !firewall.is_running {
            messages.push("(offline operation: only on-disk configs were altered)".to_owned());
        }
        let header = self.zone().map_or("default zone".to_owned(), |zone| format!("zone {zone}"));
        let outcome = Outcome::changed(!changes.is_empty());
        let outcome = outcome.with_shown_diff(context, || changes.into_diff_of(header));
        Ok(if outcome.changed && context.check {
            outcome
        } else {
            outcome.with("msg", messages.join(", "))
        })
    }
}

fn advice(error: &str) -> &'static str {
    match error.contains("INVALID_SERVICE") {
        true => {
            ", Services are defined by port/tcp relationship and named as they are in /etc/services (on most systems)"
        }
        false => "",
    }
}

impl Firewalld {
    fn zone(&self) -> Option<&str> {
        self.zone.as_ref().map(|zone| zone.0.as_str()).filter(|zone| !zone.is_empty())
    }

    /// Returns the configurations to change.
    fn scopes(&self, is_running: bool) -> Result<Vec<Scope>, Failure> {
        let (permanent, offline) = (self.permanent.0, self.offline.0);
        if offline && !permanent {
            return Err(Failure::new(
                "offline cannot be enabled unless permanent changes are allowed",
            ));
        }
        let immediate = !permanent || self.immediate.0 && (is_running || !offline);
        if immediate && !is_running {
            return Err(Failure::new(
                "firewall is not currently running, unable to perform immediate actions without a running firewall \
                 daemon",
            ));
        }
        let scopes = [permanent.then_some(Scope::Permanent), immediate.then_some(Scope::Running)];
        Ok(scopes.into_iter().flatten().collect())
    }

    /// Returns the element that the arguments name, and whether the zone must have it.
    fn element(&self) -> Result<Option<(Element, bool)>, Failure> {
        let error = |text: &str| Err(Failure::new(text));
        let adds = matches!(self.state, State::Enabled | State::Present);
        let is_for_zone = matches!(self.state, State::Present | State::Absent);
        let mut named = self.named(adds)?.into_iter();
        let (first, None) = (named.next(), named.next()) else {
            return error(
                "parameters are mutually exclusive: icmp_block|icmp_block_inversion|service|protocol|port|port_forward|\
                 rich_rule|interface|forward|masquerade|source|target",
            );
        };
        match (first, self.zone()) {
            (Some((Element::Target(_), _)), None) => {
                error("missing parameter(s) required by 'target': zone")
            }
            (Some((Element::Value("interface", _), _)), None) => {
                error("missing parameter(s) required by 'interface': zone")
            }
            (Some((Element::Value(..) | Element::Switch(_), _)), _) if is_for_zone => {
                error("absent and present state can only be used in zone level operations")
            }
            (None, Some(zone)) if is_for_zone => Ok(Some((Element::Zone(zone.to_owned()), adds))),
            // Ansible would remove the default zone.
            (None, None) if self.state == State::Absent => {
                error("state is absent but all of the following are missing: zone")
            }
            (first, _) => Ok(first),
        }
    }

    fn named(&self, adds: bool) -> Result<Vec<(Element, bool)>, Failure> {
        let mut all = Vec::new();
        for (name, value) in [
            ("icmp-block", &self.icmp_block),
            ("service", &self.service),
            ("protocol", &self.protocol),
            ("source", &self.source),
            ("port", &self.port),
            ("rich-rule", &self.rich_rule),
            ("interface", &self.interface),
        ] {
            all.extend(
                value.iter().map(|value| (Element::Value(name, value.0.trim().to_owned()), adds)),
            );
        }
        let has_protocol =
            |port: &Text| port.0.trim().split_once('/').is_some_and(|(_, name)| !name.is_empty());
        if !self.port.iter().all(has_protocol) {
            return Err(Failure::new("improper port format (missing protocol?)"));
        }
        match self.port_forward.as_deref() {
            None => {}
            Some([forward]) => all.push((Element::Value("forward-port", forward.text()), adds)),
            Some(_) => return Err(Failure::new("Only one port forward supported at a time")),
        }
        for (name, flag) in [
            ("icmp-block-inversion", self.icmp_block_inversion),
            ("masquerade", self.masquerade),
            ("forward", self.forward),
        ] {
            all.extend(flag.map(|flag| (Element::Switch(name), adds == flag.0)));
        }
        if let Some(Text(target)) = &self.target {
            if !TARGETS.contains(&target.as_str()) {
                let known = TARGETS.join(", ");
                return Err(Failure::new(format!(
                    "value of target must be one of: {known}, got: {target}"
                )));
            }
            all.push((Element::Target(target.clone()), adds));
        }
        Ok(all)
    }

    /// Describes a change in Ansible's words.
    fn describe(
        &self,
        element: &Element,
        is_added: bool,
        firewall: &Firewall,
    ) -> Result<String, Failure> {
        let state = self.state.name();
        let membership = |name: &str, verb: &str| {
            let zone = firewall.zone_name()?;
            Ok(match is_added {
                true => format!("{verb} {name} to zone {zone}"),
                false => format!("Removed {name} from zone {zone}"),
            })
        };
        match element {
            Element::Value("source", value) => membership(value, "Added"),
            Element::Value("interface", value) => membership(value, "Changed"),
            Element::Value("rich-rule", rule) => Ok(format!("Changed rich_rule {rule} to {state}")),
            Element::Value("forward-port", value) => {
                let address = if value.contains("toaddr=") { "" } else { ":toaddr=" };
                Ok(format!("Changed port_forward {value}{address} to {state}"))
            }
            Element::Value(name, value) => Ok(format!("Changed {name} {value} to {state}")),
            Element::Switch(name @ "icmp-block-inversion") => {
                let value =
                    if is_added == (self.state == State::Enabled) { "True" } else { "False" };
                Ok(format!("Changed {name} {value} to {state}"))
            }
            Element::Switch(name) => membership(name, "Added"),
            Element::Target(target) => firewall.zone_name().map(|zone| match is_added {
                true => format!("Set zone {zone} target to {target}"),
                false => format!("Reset zone {zone} target to default"),
            }),
            Element::Zone(zone) => {
                let verb = if is_added { "Added" } else { "Removed" };
                Ok(format!("{verb} zone {zone}, Changed zone {zone} to {state}"))
            }
        }
    }
}

impl PortForward {
    fn text(&self) -> String {
        let Self { port, proto, toport, toaddr } = self;
        let address = toaddr.iter().filter(|address| !address.0.is_empty());
        let text = format!("port={}:proto={}:toport={}", port.0, proto.0, toport.0);
        address.fold(text, |text, address| text + ":toaddr=" + &address.0)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value as Json, json};

    use super::*;
    use crate::module_utils::testing::FakeHost;

    /// Runs the module on a host whose zone `public` has the service `ssh`; returns whether it reports a change, and
    /// the commands that change something.
    fn run(arguments: Json) -> (bool, Vec<String>) {
        let script = "case \"$*\" in *--get-default-zone*) echo public;; *--get-zones*) echo public;;
            *--query-service=ssh*) exit 0;; *--query-service=none*) echo 'Error: INVALID_SERVICE: none' >&2; exit 101;;
            *--query-*) echo no; exit 1;; esac";
        let host = FakeHost::new().program("firewall-cmd", script);
        let module: Firewalld = serde_json::from_value(arguments).expect("arguments");
        let outcome = module.run(&host.context).expect("run");
        let is_change = |line: &String| {
            ["--add", "--remove", "--change", "--new"].iter().any(|verb| line.contains(verb))
        };
        (outcome.changed, host.log().into_iter().filter(is_change).collect())
    }

    #[test]
    fn service_is_added_where_it_is_missing() {
        let (changed, log) = run(
            json!({"service": "https", "state": "enabled", "permanent": true, "immediate": true}),
        );
        assert!(changed);
        assert_eq!(
            log,
            ["firewall-cmd --permanent --add-service=https", "firewall-cmd --add-service=https"]
        );
        let (changed, log) = run(json!({"service": "ssh", "state": "enabled", "zone": "public"}));
        assert!(!changed && log.is_empty(), "{log:?}");
        let (changed, log) = run(json!({"service": "ssh", "state": "disabled", "permanent": true}));
        assert!(changed);
        assert_eq!(log, ["firewall-cmd --permanent --remove-service=ssh"]);
    }

    #[test]
    fn only_the_running_firewall_gets_the_timeout() {
        let (_, log) = run(json!({
            "port": "6443/tcp", "state": "enabled", "timeout": 9, "permanent": true, "immediate": true,
        }));
        assert_eq!(
            log,
            [
                "firewall-cmd --permanent --add-port=6443/tcp",
                "firewall-cmd --add-port=6443/tcp --timeout=9"
            ]
        );
    }

    #[test]
    fn default_zone_is_not_removed_without_its_name() {
        let arguments = json!({"state": "absent", "permanent": true});
        let module: Firewalld = serde_json::from_value(arguments).expect("arguments");
        assert!(module.element().is_err_and(|failure| failure.msg.ends_with("missing: zone")));
    }
}
