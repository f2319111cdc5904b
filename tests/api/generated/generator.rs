//! Chooses a cluster for a seed.

use rand::prelude::*;

use super::blueprint::{Blueprint, Controller, Damage, Node, Trait, Workload};

const NODES: [&str; 8] = ["cp1", "w1", "w2", "w3", "w4", "w5", "w6", "w7"];
const APPS: [&str; 6] = ["ash", "birch", "cedar", "elm", "fir", "oak"];

pub(super) fn generate(seed: u64) -> Blueprint {
    let mut dice = Dice(StdRng::seed_from_u64(seed));
    let size = dice.pick(&[1, 2, 2, 2, 2, 3, 3, 3, 3, 3, 3, 4, 4, 5, 6, 7, 8]);
    let nodes = NODES[..size].iter().map(|&name| {
        let is_tainted =
            size > 1 && name != "w1" && dice.chance(if name == "cp1" { 65 } else { 15 });
        Node { name, is_tainted, has_ssd: dice.chance(60) }
    });
    let nodes = nodes.collect();

    let mut apps = Vec::new();
    for name in &APPS[..dice.pick(&[2, 3, 4, 5, 6])] {
        apps.push(dice.server(name, &apps));
    }
    let mut shipper = dice.workload("shipper", Controller::DaemonSet);
    shipper.traits.extend(dice.maybe(60, Trait::NeedsToWork(APPS[0])));
    apps.extend(dice.maybe(70, shipper));
    for (percent, name, controller) in
        [(25, "report", Controller::Job), (4, "debug", Controller::None)]
    {
        let app = dice.workload(name, controller);
        apps.extend(dice.maybe(percent, app));
    }

    let damage = (
        dice.pick(&[Damage::Daemons, Damage::Daemons, Damage::Label, Damage::NotReady]),
        dice.pick(&[0, 1, 1]),
    );
    let (has_ci_pod, damage) = (dice.chance(10), dice.maybe(25, damage));
    if dice.chance(35) {
        apps.extend(dice.database());
    }
    if dice.chance(40) {
        apps.push(dice.fragile());
    }
    Blueprint { nodes, apps, has_ci_pod, damage }.placed()
}

struct Dice(StdRng);

impl Dice {
    fn chance(&mut self, percent: u32) -> bool {
        self.0.random_ratio(percent, 100)
    }

    fn maybe<T>(&mut self, percent: u32, value: T) -> Option<T> {
        self.chance(percent).then_some(value)
    }

    fn pick<T: Copy>(&mut self, values: &[T]) -> T {
        *values.choose(&mut self.0).expect("a value")
    }

    /// Returns a workload with the traits that each kind can have.
    fn workload(&mut self, name: &'static str, controller: Controller) -> Workload {
        let mut app = Workload { ranking: NODES.to_vec(), ..Workload::new(name, controller, &[]) };
        app.ranking.shuffle(&mut self.0);
        for (percent, own) in
            [(20, Trait::Tolerant), (12, Trait::NeedsSsd), (8, Trait::HarmlessMounts)]
        {
            app.traits.extend(self.maybe(percent, own));
        }
        app
    }

    /// Returns a workload with a Service. The first one is often a database.
    fn server(&mut self, name: &'static str, earlier: &[Workload]) -> Workload {
        let mut app = self.workload(name, Controller::Deployment);
        app.replicas = self.pick(&[1, 1, 1, 2, 2, 3]);
        if self.chance(if earlier.is_empty() { 70 } else { 15 }) {
            self.add_volume(&mut app);
        } else if !earlier.iter().any(Workload::is_webhook) && self.chance(12) {
            app.traits.push(Trait::Webhook { covers_itself: self.chance(25) });
        } else if self.chance(15) {
            app.controller = self.pick(&[Controller::Recreate, Controller::StatefulSet]);
        }

        let before = app.traits.len();
        for (percent, own) in
            [(25, Trait::Apart), (8, Trait::Pinned), (18, Trait::Large), (8, Trait::HostPort)]
        {
            app.traits.extend(self.maybe(percent, own));
        }
        if before == 0 && app.traits.is_empty() {
            app.traits.extend(self.maybe(30, Trait::Indifferent));
        }
        app.traits.extend(self.maybe(12, Trait::FinishedPod));
        app.traits.extend(self.maybe(5, Trait::SlowPull));

        let budget = self.pick(&[
            Trait::MinAvailable(1),
            Trait::MinAvailable(app.replicas.max(2) - 1),
            Trait::MaxUnavailable(1),
        ]);
        app.traits.extend(self.maybe(if app.replicas > 1 { 35 } else { 8 }, budget));
        if !earlier.is_empty() && self.chance(60) {
            self.add_dependency(&mut app, earlier);
        }
        app
    }

    /// Returns a replicated database, and a neighbour whose replacement can delay an eviction until after a promotion.
    fn database(&mut self) -> [Workload; 2] {
        let mut members = self.workload("pg", Controller::StatefulSet);
        members.replicas = self.pick(&[2, 2, 3]);
        members.traits.extend([Trait::Replicated, Trait::StartsIn(self.pick(&[2, 5, 5]))]);
        for (percent, own) in
            [(70, Trait::NetworkVolume), (20, Trait::Apart), (15, Trait::MaxUnavailable(1))]
        {
            members.traits.extend(self.maybe(percent, own));
        }

        let neighbour =
            Workload::new("web", Controller::Deployment, &[Trait::StartsIn(self.pick(&[1, 2, 3]))]);
        [Workload { ranking: members.ranking.clone(), ..neighbour }, members]
    }

    /// Returns a workload that a drain can destroy, or one that only looks so.
    fn fragile(&mut self) -> Workload {
        let (controller, replicas, own) = self.pick(&[
            (Controller::Deployment, 1, Trait::EmptyDir),
            (Controller::Deployment, 2, Trait::EmptyDir),
            (Controller::StatefulSet, 1, Trait::EmptyDir),
            (Controller::StatefulSet, 2, Trait::HostPath),
            (Controller::StatefulSet, 3, Trait::HostPath),
            (Controller::Job, 1, Trait::NoRetry),
            (Controller::Deployment, 1, Trait::Scratch),
            (Controller::StatefulSet, 2, Trait::Scratch),
        ]);
        let mut app = Workload { replicas, ..self.workload("yew", controller) };
        app.traits.push(own);
        app.traits.extend(self.maybe(if replicas > 1 { 30 } else { 0 }, Trait::Apart));
        app
    }

    fn add_volume(&mut self, app: &mut Workload) {
        let volume = match self.0.random_range(0..100) {
            0..68 => Trait::LocalVolume,
            68..86 => Trait::NetworkVolume,
            86..94 => Trait::HostPathClaim,
            _ => Trait::HostPath,
        };
        app.traits.push(volume);
        app.controller =
            self.pick(&[Controller::Deployment, Controller::Recreate, Controller::StatefulSet]);
        if app.controller != Controller::StatefulSet || app.has_data_on_node() {
            app.replicas = 1;
        }
    }

    fn add_dependency(&mut self, app: &mut Workload, earlier: &[Workload]) {
        let other = if self.chance(60) {
            &earlier[0]
        } else {
            earlier.choose(&mut self.0).expect("an app")
        };
        app.traits.push(if self.chance(65) {
            Trait::NeedsToStart(other.name)
        } else {
            Trait::NeedsToWork(other.name)
        });
        if self.chance(50) {
            app.ranking = other.ranking.clone();
        }
        if !other.has(Trait::Indifferent) {
            app.traits.extend(self.maybe(8, Trait::NextTo(other.name)));
        }
    }
}
