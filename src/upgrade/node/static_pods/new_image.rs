//! Gives a static pod another image, and restores the previous one if the new one does not work.

use std::time::{Duration, SystemTime};

use crate::etcd::{self, LocalMember};
use crate::image::Image;
use crate::kubectl::Kubectl;
use crate::layout::{self, API_SERVER, ETCD, Root};
use crate::static_pod::{self, Component, outage, revival};
use kup_host::module_utils::{Context, Failure, Milestone, hinted};

pub(super) struct NewImage<'a> {
    pub name: &'a str,
    pub image: &'a str,
    /// Time for each component to be healthy.
    pub time: Duration,
    pub shorten: bool,
}

impl NewImage<'_> {
    /// Returns how long the API server was away.
    pub(super) fn apply(&self, context: &Context) -> Result<Option<Milestone>, Failure> {
        let Some(previous) = static_pod::images(Root::HOST).remove(self.name) else {
            // Only the health of the control plane is known.
            return static_pod::set_image(Root::HOST, self.name, self.image, false).map(|_| None);
        };

        let (result, outage) = outage::follow(self.shorten, || {
            revival::after_failure(
                &context.progress,
                &Kubectl::new(context, layout::ADMIN_CONF),
                || self.replace(context, &previous),
            )
        });
        match result {
            Ok(()) => Ok(outage),
            Err(failure) => Err(failure.with_milestones(outage)),
        }
    }

    fn replace(&self, context: &Context, previous: &str) -> Result<(), Failure> {
        let client = component(API_SERVER).filter(|server| self.name == ETCD && server.works());
        let since = SystemTime::now();
        static_pod::set_image(Root::HOST, self.name, self.image, false)?;

        context.progress.report(&format!("waiting for the new {} to be healthy", self.name));
        let mut checks =
            [(component(self.name), since), (client, SystemTime::UNIX_EPOCH)].into_iter();
        let checked = checks.try_for_each(|(component, since)| {
            component.map_or(Ok(()), |component| component.verify(since, self.time))
        });

        checked.map_err(|failure| {
            let state = match self.restore(Root::HOST, previous) {
                Ok(()) => format!("The manifest has the previous image again: {previous}"),
                Err(reason) => reason.to_string(),
            };
            context.progress.report(&state);
            let msg = format!("cannot run {}: {}\n{state}", self.image, failure.msg);
            Failure { msg, changed: true, ..failure }
        })
    }

    fn restore(&self, root: Root, previous: &str) -> Result<(), Failure> {
        if self.name == ETCD {
            check_data(root, previous).map_err(|reason| {
                hinted!(
                    "cannot restore the image {previous}: {reason}";
                    hint: "repair the new etcd, or write the previous image into {} and run kup-play etcd restore", layout::ETCD_MANIFEST
                )
            })?;
        }
        static_pod::set_image(root, self.name, previous, false).map(drop)
    }
}

fn component(name: &str) -> Option<Component> {
    Component::all(Root::HOST).into_iter().find(|component| component.name == name)
}

/// Fails if the etcd of an image cannot open the member's data. The tag of the new image does not prove what has run.
fn check_data(root: Root, image: &str) -> Result<(), Failure> {
    let member = LocalMember::from_manifest(root).unwrap_or_default();
    let database = root.path(&member.database().to_string_lossy());
    etcd::check_data_version(&database, Image::new(image).version())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::testing::{FakeNode, etcd_snapshot};

    #[test]
    fn previous_etcd_returns_only_if_it_can_open_the_data() {
        let node = FakeNode::new();
        let database = "/var/lib/etcd/member/snap/db";
        let restore = |previous: &str| {
            node.write(layout::ETCD_MANIFEST, "spec: {containers: [{name: etcd, image: new}]}");
            let change =
                NewImage { name: ETCD, image: "new", time: Duration::ZERO, shorten: false };
            let result = change.restore(node.root(), previous);
            assert_eq!(node.read(layout::ETCD_MANIFEST).contains(previous), result.is_ok());
            result.map_err(String::from)
        };

        node.write(database, "damaged");
        assert!(restore("etcd:3.6.8-0").is_err_and(|text| text.contains("cannot read")));

        fs::copy(etcd_snapshot().path(), node.root().path(database)).expect("a database");
        assert_eq!(restore("etcd:3.6.8-0"), Ok(()));
        assert!(
            restore("etcd:3.3.27-0").is_err_and(|text| text.contains("has converted its data"))
        );
    }
}
