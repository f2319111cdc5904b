//! kup-play on real clusters. Needs root and `tests/lab/lab build`.

mod chaos;
mod clusters;
mod databases;
mod drains;
mod edits;
mod faults;
mod later_changes;
mod nodes;
mod operator;
mod packages;
mod playbooks;
mod precheck;
mod procedures;
mod programs;
mod random_edits;
mod release;
mod released;
mod repairs;
mod rollback;
mod rpm;
mod safety;
mod services;
#[path = "../../support/mod.rs"]
mod support;
mod trial;
mod two_steps;
mod upgrade;
mod versions;
