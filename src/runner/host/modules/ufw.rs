//! `ufw`: the firewall of Ubuntu.

use std::net::{Ipv4Addr, Ipv6Addr};

use regex::Regex;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::module_utils::args::{Flag, Number, Text};
use crate::module_utils::changes::Changes;
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat, commands,
    shell_words,
};

/// Files in which ufw keeps its rules.
const RULES: [&str; 6] = [
    "/lib/ufw/user.rules",
    "/lib/ufw/user6.rules",
    "/etc/ufw/user.rules",
    "/etc/ufw/user6.rules",
    "/var/lib/ufw/user.rules",
    "/var/lib/ufw/user6.rules",
];

/// Manages the firewall ufw: its state, default policies, logging and rules.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Ufw {
    /// State: `enabled`, `disabled`, `reloaded`, or `reset` to remove all rules.
    state: Option<State>,
    /// Policy for packets that no rule matches: `allow`, `deny` or `reject`.
    #[serde(alias = "policy")]
    default: Option<Policy>,
    /// Logging: `on`, `off`, or a level.
    logging: Option<Text>,
    /// Action of the rule: `allow`, `deny`, `reject` or `limit`.
    rule: Option<Policy>,
    /// Direction: `in` or `out` for rules; `incoming`, `outgoing` or `routed` for `default`.
    direction: Option<Direction>,
    /// Removes the rule.
    #[serde(default)]
    delete: Flag,
    /// Makes it a rule for packets that are routed through the host.
    #[serde(default)]
    route: Flag,
    /// Position of the rule.
    insert: Option<Number>,
    /// Start of `insert`: `zero`, `first-ipv4`, `last-ipv4`, `first-ipv6` or `last-ipv6`. Default: `zero`.
    #[serde(default)]
    insert_relative_to: Start,
    /// Interface of the rule. Needs `direction`.
    #[serde(alias = "if")]
    interface: Option<Text>,
    /// Interface at which packets arrive.
    #[serde(alias = "if_in")]
    interface_in: Option<Text>,
    /// Interface at which packets leave.
    #[serde(alias = "if_out")]
    interface_out: Option<Text>,
    /// Logs new connections that match the rule.
    #[serde(default)]
    log: Flag,
    /// Source address. Default: `any`.
    #[serde(default = "any", alias = "from", alias = "src")]
    from_ip: Text,
    /// Source port.
    from_port: Option<Text>,
    /// Destination address. Default: `any`.
    #[serde(default = "any", alias = "dest", alias = "to")]
    to_ip: Text,
    /// Destination port.
    #[serde(alias = "port")]
    to_port: Option<Text>,
    /// Protocol, such as `tcp`.
    #[serde(alias = "protocol")]
    proto: Option<Text>,
    /// Application profile in `/etc/ufw/applications.d`.
    #[serde(alias = "app")]
    name: Option<Text>,
    /// Comment of the rule.
    comment: Option<Text>,
}

fn any() -> Text {
    Text("any".to_owned())
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    Enabled,
    Disabled,
    Reloaded,
    Reset,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum Policy {
    Allow,
    Deny,
    Reject,
    Limit,
}

impl Policy {
    fn name(self) -> &'static str {
        match self {
            Self::Allow => "allow",
            Self::Deny => "deny",
            Self::Reject => "reject",
            Self::Limit => "limit",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum Direction {
    In,
    Out,
    Incoming,
    Outgoing,
    Routed,
}

impl Direction {
    fn name(self) -> &'static str {
        match self {
            Self::In => "in",
            Self::Out => "out",
            Self::Incoming => "incoming",
            Self::Outgoing => "outgoing",
            Self::Routed => "routed",
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
enum Start {
    #[default]
    Zero,
    FirstIpv4,
    LastIpv4,
    FirstIpv6,
    LastIpv6,
}

impl Module for Ufw {
    const DECLARATION: Declaration =
        Declaration::new("ufw", Repeat::Converges, Locking::None, ClusterEffect::None);

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        self.check_arguments()?;
        let mut firewall = Firewall::new(context)?;
        let state = firewall.ufw("status verbose")?;
        let rules = firewall.rules()?;
        let mut changed = false;
        if let Some(wanted) = self.state {
            changed |= set_state(wanted, &state, &mut firewall)?;
        }
        if let Some(policy) = self.default {
            changed |= self.set_default(policy, &state, &mut firewall)?;
        }
        if let Some(rule) = self.rule {
            changed |= self.set_rule(rule, &rules, &mut firewall)?;
        }
        if let Some(logging) = &self.logging {
            changed |= set_logging(&logging.0, &state, &mut firewall)?;
        }
        if context.check {
            let outcome = Outcome::changed(changed).with("commands", firewall.commands);
            return Ok(outcome.with_shown_diff(context, || firewall.changes.into_diff_of("ufw")));
        }
        let new_state = firewall.ufw("status verbose")?;
        if !changed {
            changed = firewall.rules()? != rules || new_state != state;
        }
        let commands = firewall.commands.clone();
        if changed && context.diff {
            let new_rules = firewall.rules()?;
            firewall.note_rules(rules.lines(), new_rules.lines());
        }
        Ok(Outcome::changed(changed)
            .with_shown_diff(context, || firewall.changes.into_diff_of("ufw"))
            .with("commands", commands)
            .with("msg", new_state.trim_end()))
    }
}

impl Ufw {
    fn check_arguments(&self) -> Result<(), Failure> {
        let error = |text: &str| Err(Failure::new(text));
        let is_rule_direction = matches!(self.direction, Some(Direction::In | Direction::Out));
        let both = self.interface_in.is_some() && self.interface_out.is_some();
        if self.state.is_none()
            && self.default.is_none()
            && self.rule.is_none()
            && self.logging.is_none()
        {
            return error("one of the following is required: state, default, rule, logging");
        }
        if self.interface.is_some() && self.direction.is_none() {
            return error("missing parameter(s) required by 'interface': direction");
        }
        for (name, interface) in
            [("interface_in", &self.interface_in), ("interface_out", &self.interface_out)]
        {
            if interface.is_some() && self.direction.is_some() {
                return error(&format!("parameters are mutually exclusive: direction|{name}"));
            }
        }
        if self.default == Some(Policy::Limit) {
            return error("value of default must be one of: allow, deny, reject, got: limit");
        }
        if self.default.is_some() && is_rule_direction {
            return error(
                "For default, direction must be one of \"outgoing\", \"incoming\" and \"routed\", or direction must \
                 not be specified.",
            );
        }
        if self.rule.is_some() && self.direction.is_some() && !is_rule_direction {
            return error(
                "For rules, direction must be one of \"in\" and \"out\", or direction must not be specified.",
            );
        }
        if self.rule.is_some() && both && !self.route.0 {
            return error("Only route rules can combine interface_in and interface_out");
        }
        Ok(())
    }

    fn set_default(
        &self,
        policy: Policy,
        state: &str,
        firewall: &mut Firewall,
    ) -> Result<bool, Failure> {
        let direction = self.direction.map(Direction::name);
        // Default: deny (incoming), allow (outgoing), disabled (routed)
        let line = state.lines().find_map(|line| line.strip_prefix("Default: "));
        let suffix = format!(" ({})", direction.unwrap_or("incoming"));
        let current =
            line.and_then(|line| line.split(", ").find_map(|part| part.strip_suffix(&suffix)));
        firewall.changes.note(&format!("default{suffix}"), current, policy.name());
        if !firewall.context.check {
            let words = ["default", policy.name()].into_iter().chain(direction);
            firewall.ufw(&words.collect::<Vec<_>>().join(" "))?;
            return Ok(false);
        }
        Ok(current.is_none_or(|current| current != policy.name() && current != "disabled"))
    }

    fn set_rule(
        &self,
        rule: Policy,
        rules: &str,
        firewall: &mut Firewall,
    ) -> Result<bool, Failure> {
        let position = match self.insert {
            Some(insert) if !self.delete.0 => self.position(insert.0, firewall)?,
            _ => None,
        };
        let named = |text: &str, value: &Option<Text>| {
            value
                .as_ref()
                .filter(|value| !value.0.is_empty())
                .map(|value| format!("{text} {}", value.0))
        };
        let quoted = |text: &str, value: &Option<Text>| {
            value
                .as_ref()
                .filter(|value| !value.0.is_empty())
                .map(|value| format!("{text} '{}'", value.0))
        };
        let version = firewall.version()?;
        let words = [
            firewall.context.check.then(|| "--dry-run".to_owned()),
            self.route.0.then(|| "route".to_owned()),
            self.delete.0.then(|| "delete".to_owned()),
            position.map(|position| format!("insert {position}")),
            Some(rule.name().to_owned()),
            self.direction.map(|direction| direction.name().to_owned()),
            named("on", &self.interface),
            named("in on", &self.interface_in),
            named("out on", &self.interface_out),
            self.log.0.then(|| "log".to_owned()),
            Some(format!("from {}", self.from_ip.0)),
            named("port", &self.from_port),
            Some(format!("to {}", self.to_ip.0)),
            named("port", &self.to_port),
            named("proto", &self.proto),
            quoted("app", &self.name),
            quoted("comment", &self.comment).filter(|_| version >= (0, 35)),
        ];
        let words: Vec<String> = words.into_iter().flatten().collect();
        let planned = firewall.ufw(&words.join(" "))?;
        if !firewall.context.check || planned.lines().all(|line| line.contains("Skipping")) {
            return Ok(false);
        }
        let planned: String =
            planned.split_inclusive('\n').filter(|line| line.starts_with("### tuple")).collect();
        let addresses = [&self.from_ip.0, &self.to_ip.0];
        let [before, after] = [rules, &planned].map(|rules| {
            if addresses.iter().any(|ip| address(ip).parse::<Ipv4Addr>().is_ok()) {
                lines_with::<Ipv4Addr>(rules)
            } else if addresses.iter().any(|ip| address(ip).parse::<Ipv6Addr>().is_ok()) {
                lines_with::<Ipv6Addr>(rules)
            } else {
                rules.lines().collect()
            }
        });
        let changed = before != after;
        firewall.note_rules(before.into_iter(), after.into_iter());
        Ok(changed)
    }

    /// Returns the number of the rule to insert before; None to append the rule.
    fn position(&self, insert: i64, firewall: &Firewall) -> Result<Option<i64>, Failure> {
        if self.insert_relative_to == Start::Zero {
            return Ok(Some(insert));
        }
        let listed = commands::run(firewall.context, "ufw", ["status", "numbered"])?.stdout;
        let numbers = listed.lines().filter_map(|line| {
            let number = line.strip_prefix('[')?.split_once(']')?.0.trim().parse::<i64>().ok()?;
            Some((number, line.contains("(v6)")))
        });
        let numbers: Vec<_> = numbers.collect();
        let last = numbers.iter().map(|(number, _)| *number).max().unwrap_or(0);
        let last_v4 = numbers.iter().filter(|(_, v6)| !v6).map(|(number, _)| *number).max();
        let has_v6 = numbers.iter().any(|(_, v6)| *v6);
        let start = match self.insert_relative_to {
            Start::Zero => 0,
            Start::FirstIpv4 => 1,
            Start::LastIpv4 => last_v4.unwrap_or(1),
            Start::FirstIpv6 => last_v4.map_or(1, |number| number + 1),
            Start::LastIpv6 => last + i64::from(!has_v6),
        };
        Ok(Some(insert + start).filter(|position| *position <= last))
    }
}

/// The program ufw, and the commands that were run.
struct Firewall<'a> {
    context: &'a Context,
    ufw: String,
    grep: String,
    commands: Vec<String>,
    changes: Changes,
}

impl<'a> Firewall<'a> {
    fn new(context: &'a Context) -> Result<Self, Failure> {
        let program = |name| Ok(commands::program(context, name)?.display().to_string());
        Ok(Self {
            context,
            ufw: program("ufw")?,
            grep: program("grep")?,
            commands: Vec::new(),
            changes: Changes::default(),
        })
    }

    fn note_rules<'t>(
        &mut self,
        before: impl Iterator<Item = &'t str>,
        after: impl Iterator<Item = &'t str>,
    ) {
        let rule = |line: &'t str| line.trim_start_matches("### tuple ### ");
        self.changes.note(
            "rules",
            before.map(rule).collect::<Vec<_>>(),
            after.map(rule).collect::<Vec<_>>(),
        );
    }

    fn ufw(&mut self, words: &str) -> Result<String, Failure> {
        let line = format!("{} {words}", self.ufw);
        self.run(line, false)
    }

    /// Returns the lines in which ufw describes its rules.
    fn rules(&mut self) -> Result<String, Failure> {
        let line = format!("{} -h '^### tuple' {}", self.grep, RULES.join(" "));
        self.run(line, true)
    }

    fn run(&mut self, line: String, can_fail: bool) -> Result<String, Failure> {
        let words = shell_words::split(&line).map_err(Failure::new)?;
        self.commands.push(line);
        let Some((program, arguments)) = words.split_first() else { return Ok(String::new()) };
        let output = commands::run(self.context, program, arguments)?;
        if output.success() || can_fail {
            return Ok(output.stdout);
        }
        let msg = if output.stderr.is_empty() { output.stdout } else { output.stderr };
        Err(Failure::new(msg).with("commands", self.commands.clone()))
    }

    fn version(&mut self) -> Result<(u64, u64), Failure> {
        let text = self.ufw("--version")?;
        let pattern =
            Regex::new(r"^ufw.*?(\d+)\.(\d+)").map_err(|e| Failure::new(e.to_string()))?;
        let number = |index| pattern.captures(text.trim_start())?.get(index)?.as_str().parse().ok();
        match (number(1), number(2)) {
            (Some(major), Some(minor)) => Ok((major, minor)),
            _ => Err(Failure::new("Failed to get ufw version.").with("rc", 0).with("out", text)),
        }
    }
}

fn set_state(wanted: State, state: &str, firewall: &mut Firewall) -> Result<bool, Failure> {
    let (word, name) = match wanted {
        State::Enabled => ("enable", "enabled"),
        State::Disabled => ("disable", "disabled"),
        State::Reloaded => ("reload", "reloaded"),
        State::Reset => ("reset", "reset"),
    };
    let is_active = state.contains(" active");
    firewall.changes.note("state", if is_active { "enabled" } else { "disabled" }, name);
    if !firewall.context.check {
        firewall.ufw(&format!("-f {word}"))?;
        return Ok(matches!(wanted, State::Reloaded | State::Reset));
    }
    Ok(match wanted {
        State::Enabled => !is_active,
        State::Disabled => is_active,
        State::Reloaded | State::Reset => true,
    })
}

fn set_logging(level: &str, state: &str, firewall: &mut Firewall) -> Result<bool, Failure> {
    if !firewall.context.check {
        firewall.ufw(&format!("logging {level}"))?;
    }
    // Logging: on (low)
    let current = state.lines().find_map(|line| line.strip_prefix("Logging: "));
    firewall.changes.note("logging", current, level);
    let Some(current) = current else { return Ok(true) };
    let (switch, current) = current.split_once(" (").unwrap_or((current, ""));
    Ok(match level {
        "off" => switch != "off",
        "on" => switch == "off",
        _ => switch == "off" || current.trim_end_matches(')') != level,
    })
}

/// Returns an address without its prefix length.
fn address(text: &str) -> &str {
    text.split('/').next().unwrap_or_default()
}

/// Returns the lines with an address of this kind.
fn lines_with<A: std::str::FromStr>(rules: &str) -> Vec<&str> {
    let has = |line: &&str| line.split_whitespace().any(|word| address(word).parse::<A>().is_ok());
    rules.lines().filter(has).collect()
}
