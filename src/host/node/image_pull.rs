//! `image_pull`: pulls images from their registry into the container runtime, and returns the
//! reason for each one that failed.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;

use super::images;
use super::images::pull::{kubelet_may_pull, pull_one};
use crate::module_utils::args::TextList;
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Part, Repeat,
};

/// Pulls images that are not on the host yet. `pulled` has the names of the pulled images, and
/// `refused` those that failed, with the reason. In check mode nothing is pulled, and both are
/// empty. `kubelet_may_pull` is set if the kubelet can have mirrors or credentials that this module lacks: without crictl,
/// or with credentials of its own.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct ImagePull {
    /// Image names with a tag, such as `registry.k8s.io/kube-proxy:v1.31.2`.
    images: TextList,
}

impl Module for ImagePull {
    const DECLARATION: Declaration =
        Declaration::new("image_pull", Repeat::Converges, Locking::Takes, ClusterEffect::None)
            .with_part(Part::Packages);

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let (mut pulled, mut refused) = (Vec::new(), BTreeMap::new());
        let there = images::all(context).unwrap_or_default();
        let missing: Vec<_> =
            self.images.0.into_iter().filter(|image| !there.contains(image)).collect();
        if context.check {
            let outcome = Outcome::changed(!missing.is_empty());
            return Ok(outcome.with("pulled", json!([])).with("refused", json!({})));
        }
        for image in missing {
            match pull_one(context, &image)? {
                None => pulled.push(image),
                Some(why) => drop(refused.insert(image, why)),
            }
        }
        let outcome = Outcome::changed(!pulled.is_empty())
            .with("kubelet_may_pull", kubelet_may_pull(context));
        Ok(outcome.with("pulled", json!(pulled)).with("refused", json!(refused)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn check_mode_pulls_nothing() {
        let module: ImagePull =
            serde_json::from_value(json!({"images": ["registry.k8s.io/pause:3.9"]}))
                .expect("arguments");
        let context = Context { check: true, ..Context::default() };
        let outcome = module.run(&context).expect("outcome");
        assert!(outcome.changed, "it would be pulled");
        assert_eq!(outcome.result["refused"], json!({}));
    }
}
