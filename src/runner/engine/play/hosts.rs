//! Hosts of a play, their order, and the sizes of its batches.

use std::sync::Arc;

use super::run::Stop;
use crate::engine::load::play::select_hosts;
use crate::engine::services::Services;
use crate::engine::task::keywords;
use crate::playbook::{Play, serial};
use crate::template::{self, Scope};

/// Returns the hosts that the play's pattern and `--limit` select.
pub(super) fn select(
    services: &Services,
    play: &Play,
    scope: &Arc<dyn Scope>,
) -> Result<Vec<String>, Stop> {
    let (mut hosts, warnings) =
        select_hosts(&services.manager, &play.hosts, &services.settings.limit, scope)?;
    for text in warnings {
        services.warn(text);
    }
    if let Some(stand_ins) = play.stand_ins.as_ref().filter(|_| hosts.is_empty()) {
        let (selected, _) =
            select_hosts(&services.manager, stand_ins, &services.settings.limit, scope)?;
        let (all, _) = select_hosts(&services.manager, stand_ins, &None, scope)?;
        hosts.extend(selected.into_iter().chain(all).next());
    }
    Ok(hosts)
}

/// Returns the hosts in the order in which the play runs on them.
pub(super) fn order(
    services: &Services,
    play: &Play,
    scope: &Arc<dyn Scope>,
    hosts: Vec<String>,
) -> Result<Vec<String>, Stop> {
    let order = match &play.order {
        Some(node) => keywords::render_string(services.templar(), node, scope)
            .map_err(|failure| Stop::from_keyword("order", node, &failure))?,
        None => None,
    };
    order_hosts(hosts, order.as_deref(), play)
}

/// Returns the sizes of the batches in `serial`.
pub(super) fn batch_sizes(
    services: &Services,
    play: &Play,
    scope: &Arc<dyn Scope>,
    hosts: usize,
) -> Result<Vec<usize>, Stop> {
    let mut sizes = Vec::new();
    for node in &play.serial {
        let value = keywords::render_value(services.templar(), node, scope)
            .map_err(|failure| Stop::from_keyword("serial", node, &failure))?;
        let values: Vec<_> = match value.as_str() {
            None if value.kind() == minijinja::value::ValueKind::Seq => {
                value.try_iter().map(Iterator::collect).unwrap_or_default()
            }
            _ => vec![value],
        };
        for value in values.into_iter().filter(|value| !template::is_omit(value)) {
            let size = serial::size(&value.to_string(), hosts).ok_or_else(|| {
                let error = node.span.error(format!(
                    "serial must be a number of hosts or a percentage of them, not '{value}'"
                ));
                Stop::Error(error.to_string())
            })?;
            sizes.push(size);
        }
    }
    Ok(sizes)
}

fn order_hosts(
    mut hosts: Vec<String>,
    order: Option<&str>,
    play: &Play,
) -> Result<Vec<String>, Stop> {
    match order {
        None | Some("inventory") => {}
        Some("sorted") => hosts.sort(),
        Some("reverse_sorted") => {
            hosts.sort();
            hosts.reverse();
        }
        Some("reverse_inventory") => hosts.reverse(),
        Some("shuffle") => {
            use rand::seq::SliceRandom;
            hosts.shuffle(&mut rand::rng());
        }
        Some(other) => {
            let span = play.order.as_ref().map_or(&play.span, |node| &node.span);
            let known = "inventory, reverse_inventory, sorted, reverse_sorted and shuffle";
            let error =
                span.error(format!("Invalid 'order' specified: '{other}'; there are {known}"));
            return Err(Stop::Error(error.to_string()));
        }
    }
    Ok(hosts)
}
