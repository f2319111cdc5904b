//! `image_probe`: finds images that the host neither has nor can pull.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::images::availability::unavailable;
pub use super::images::availability::{Lack, PullPolicy, Use};
use kup_host::module_utils::{
    Call, ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat,
};

/// Finds images that pods could not start with on this host. Pulls nothing.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ImageProbe {
    /// The images, as containers use them.
    images: Vec<Use>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Unavailable {
    /// Without those about which nothing is known.
    pub images: Vec<(Use, Lack)>,
}

impl ImageProbe {
    pub fn call(images: Vec<Use>) -> Call<Unavailable> {
        Call::new(&Self { images })
    }
}

impl Module for ImageProbe {
    const DECLARATION: Declaration =
        Declaration::new("image_probe", Repeat::Reads, Locking::None, ClusterEffect::None)
            .probe()
            .internal();

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        Ok(Outcome::from_output(&Unavailable { images: unavailable(context, self.images) }))
    }
}
