//! kup-play with a real control plane and fake kubelets: `make test-api`.
//!
//! No test depends on the speed of the machine. It holds a state, waits until kup-play has reacted, and releases it.

mod applications;
mod automatic_rollback;
mod backups;
mod bluegreen;
mod budgets;
mod cluster;
mod conditions;
mod cordons;
mod databases;
mod docs;
mod drains;
mod etcd_restores;
mod etcd_upgrades;
mod failures;
mod first_host;
mod first_look;
mod fleets;
mod frame;
mod gates;
mod generated;
mod health;
mod hooks;
mod host_updates;
mod kubeadm;
mod kured;
mod lab_defaults;
mod locks;
mod lost_hosts;
mod maintenance;
mod modules;
mod network_plugin;
mod node_tests;
mod operator;
mod outages;
mod parts;
mod phases;
mod pools;
mod precheck;
mod progress;
mod recreation;
mod repairs;
mod restore;
mod reverts;
mod rollbacks;
mod scheduling;
mod second_runs;
mod sequences;
mod services;
mod stateful_sets;
mod steering;
#[path = "../support/mod.rs"]
mod support;
mod upgrades;
mod waves;
