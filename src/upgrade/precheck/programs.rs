//! Programs that come first in a host's path, and hide those which the upgrade replaces.

use super::finding::{Finding, Id};
use super::input::World;
use kup_node::precheck_host::Hiding;

pub(super) fn check(world: &World) -> Vec<Finding> {
    let hiding =
        world.facts().flat_map(|(host, facts)| facts.hiding.iter().map(move |one| (host, one)));
    hiding.map(|(host, hiding)| finding(world, host, hiding)).collect()
}

/// The upgrade runs the first kubeadm in the path. It takes the kubelet from its unit, and works with an older kubectl.
fn finding(world: &World, host: &str, hiding: &Hiding) -> Finding {
    let (path, hidden) = (hiding.path.display(), hiding.hidden.display());
    let is_needed = hiding.name == "kubeadm";
    let result = match (hiding.is_script, is_needed) {
        (true, _) => "it is a script, which has to run that program",
        (false, true) => "the upgrade would run the old version",
        (false, false) => "it keeps its version",
    };

    let evidence = format!("{path} hides {hidden}, which the upgrade replaces: {result}");
    let host_name = world.plan.names.host(host);
    let removal = format!("run {host_name} --become -m file -a 'path={path} state=absent'");
    Finding::warning(Id::ProgramHidden, format!("{host}:{path}"), evidence)
        .error_if(is_needed && !hiding.is_script)
        .fix(format!("remove it:\n{}", world.plan.command(&removal)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::upgrade::precheck::testing::world;

    #[test]
    fn only_another_kubeadm_stops_the_upgrade() {
        let stops = |name: &str, is_script| {
            let (path, hidden) = ("/usr/local/bin/a".into(), "/usr/bin/a".into());
            let hiding = Hiding { name: name.to_owned(), path, hidden, is_script };
            finding(&world("1.33.4", &["cp1"], &[]), "cp1", &hiding).stops()
        };

        assert!(stops("kubeadm", false));
        assert!(!stops("kubeadm", true) && !stops("kubectl", false) && !stops("kubelet", false));
    }
}
