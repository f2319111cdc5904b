//! Blocks, with their `rescue` and `always` sections.

use std::sync::Arc;

use super::batch::{Batch, Position};
use super::host_state::HostState;
use super::run::Stop;
use crate::journal::{self, Key, Record};
use crate::playbook::{Block, Item, Tasks};
use crate::template::Scope;

impl Batch<'_> {
    pub(super) async fn run_block(
        &mut self,
        block: &Block,
        hosts: Vec<String>,
        position: &Position,
    ) -> Result<(), Stop> {
        let is_handled = self.is_rescued(block, &hosts, position)?;
        let has_rescue = is_handled && self.selects_any(&block.rescue, position);
        // A `rescue` section that does not handle the failure runs like `always`, but only on failed hosts.
        let ends_with_tasks = !block.always.is_empty() || !is_handled;
        let has_always = position.has_always || ends_with_tasks;
        let rescuable = position.rescuable || has_rescue;
        let inner = Position { rescuable, has_always, ..position.clone() };
        let again = self.repeating.clone();
        let failed_before = self.hosts.states.finishing();
        let keys = if ends_with_tasks { self.enter_block(block, &hosts) } else { Vec::new() };
        self.run_items(&block.block, hosts.clone(), inner).await?;
        let not_rescuable = std::mem::take(&mut self.hosts.beyond_rescue);
        if has_rescue {
            let failed = hosts.iter().filter(|host| !not_rescuable.contains(*host));
            let states = &mut self.hosts.states;
            let is_rescued = |host: &&String| match failed_before.contains(*host) {
                true => states.rescue_finishing(host),
                false => states.rescue(host),
            };
            let rescued: Vec<_> = failed.filter(is_rescued).cloned().collect();
            if !rescued.is_empty() {
                let inner = Position { has_always, ..position.clone() };
                self.run_items(&block.rescue, rescued, inner).await?;
            }
        }
        let failed_in_rescue = std::mem::take(&mut self.hosts.beyond_rescue);
        if ends_with_tasks {
            // A failed host runs the `always` section, and stays failed.
            let finishing = self.hosts.states.finishing();
            let failed = hosts.iter().filter(|host| self.hosts.states.get(host).has_failed());
            let running_always = failed.filter(|host| has_rescue || !not_rescuable.contains(*host));
            let running_always = running_always.filter(|host| !failed_in_rescue.contains(*host));
            let running_always: Vec<_> = running_always.cloned().collect();
            self.leave_block(&keys, &running_always, position);
            self.repeating = again;
            self.hosts.states.start_finishing(&running_always);
            let failed = if is_handled { Vec::new() } else { running_always };
            let result = match self.run_items(&block.rescue, failed, position.clone()).await {
                Ok(()) => self.run_items(&block.always, hosts, position.clone()).await,
                stopped => stopped,
            };
            self.hosts.states.restore_finishing(&finishing);
            self.hosts.beyond_rescue.clear();
            result?;
        }
        Ok(())
    }

    /// Evaluates the keyword `rescued_when` of a block, for the first host.
    fn is_rescued(
        &self,
        block: &Block,
        hosts: &[String],
        position: &Position,
    ) -> Result<bool, Stop> {
        if block.rescued_when.is_empty() {
            return Ok(true);
        }
        let task = block.rescue.iter().flat_map(|item| item.tasks(Tasks::All)).next();
        let (Some(task), Some(host)) = (task, hosts.first()) else { return Ok(true) };
        let scope: Arc<dyn Scope> = Arc::new(self.scope(host, task, position));
        self.are_true(&block.rescued_when, &scope)
    }

    /// Returns true if the tags leave anything of these items. Of a role they always leave its end, as in Ansible.
    fn selects_any(&self, items: &[Item], position: &Position) -> bool {
        items.iter().any(|item| match item {
            Item::Task(task) => task.handler || self.selects(task, position),
            Item::Block(block) => [&block.block, &block.rescue, &block.always]
                .into_iter()
                .any(|part| self.selects_any(part, position)),
            Item::Role(_) => true,
        })
    }

    /// Returns the journal keys of a block on these hosts, and marks the hosts that run it again.
    fn enter_block(&mut self, block: &Block, hosts: &[String]) -> Vec<Key> {
        let recorder = &self.run.services.recorder;
        let keys = hosts.iter().filter_map(|host| recorder.next_key(host, &block.span));
        let keys: Vec<Key> = keys.collect();
        let undone = keys.iter().filter(|key| recorder.is_undone(key));
        self.repeating.extend(undone.map(|key| key.host.clone()));
        keys
    }

    /// Records the result of the block and its `rescue` section before `always` runs, also for the
    /// hosts in `failed`.
    fn leave_block(&self, keys: &[Key], failed: &[String], position: &Position) {
        let recorder = &self.run.services.recorder;
        for key in keys {
            // A host that only runs the `always` section of an outer block has not failed in this
            // block. After an outer `rescue` the play continues, and that section itself does what
            // the play needs.
            let undone =
                failed.contains(&key.host) && self.hosts.states.get(&key.host) == HostState::Failed;
            let recovered = self.hosts.is_active(&key.host) && recorder.is_undone(key);
            if (undone && !position.rescuable) || recovered {
                recorder.put(|| Record::Block { at: journal::now(), key: key.clone(), undone });
            }
        }
    }
}
