//! kup-play on real hosts and clusters. Each module with tests is a scenario, which `tests/scenarios` runs by its name.

mod harness;
#[path = "../../support/mod.rs"]
mod support;

mod automatic_rollback;
mod bluegreen;
mod broken_components;
mod dist;
mod edits;
mod fleets;
mod furnished;
mod ha_members;
mod ha_procedures;
mod ha_recoveries;
mod ha_repairs;
mod ha_rollbacks;
mod ha_upgrade;
mod host_updates;
mod hosts;
mod interrupts;
mod kills;
mod kube_vip;
mod late_failures;
mod minors;
mod mixed_versions;
mod node_tests;
mod old_versions;
mod oldest_version;
mod outages;
mod own_playbooks;
mod parts;
mod precheck;
mod programs;
mod random_edits;
mod recoveries;
mod rehearsal;
mod released;
mod repairs;
mod requests;
mod rollbacks;
mod rpm;
mod safety;
mod step_to_1_34;
mod systems;
mod trial;
mod two_steps;
