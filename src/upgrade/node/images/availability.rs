//! Finds images that the host neither has nor can pull.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Mutex, OnceLock, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::reference::Reference;
use super::registry::{self, Unreachable};
use super::{containerd::Containerd, pull};
use kup_host::module_utils::Context;

/// Time after which no further registry is asked.
const TIME: Duration = Duration::from_secs(5);
const THREADS: usize = 16;

/// An image as a container uses it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub struct Use {
    pub image: String,
    pub policy: PullPolicy,
    /// Whether its pod has `imagePullSecrets`.
    pub has_credentials: bool,
}

#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
pub enum PullPolicy {
    Always,
    #[default]
    IfNotPresent,
    Never,
}

/// The reason why a host cannot get an image.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Lack {
    pub reason: String,
    pub is_certain: bool,
}

/// Returns the wanted images that the host neither has nor can pull, as far as that is known.
pub(crate) fn unavailable(context: &Context, wanted: Vec<Use>) -> Vec<(Use, Lack)> {
    let Some(present) = super::all_at_once(context) else {
        return Vec::new();
    };
    let named = wanted.into_iter().map(|used| (Reference::new(&used.image), used));
    let needed = named.filter(|(name, used)| {
        used.policy == PullPolicy::Always || !present.contains(&name.to_string())
    });
    let needed: Vec<_> = needed.collect();
    let servers = needed.iter().map(|(name, _)| (name.server().to_owned(), OnceLock::new()));
    let prober = Prober {
        context,
        containerd: OnceLock::new(),
        servers: servers.collect(),
        end: Instant::now() + TIME,
    };

    let found = Mutex::new(BTreeMap::new());
    thread::scope(|scope| {
        for part in needed.chunks(needed.len().div_ceil(THREADS).max(1)) {
            scope.spawn(|| {
                let lacks = part
                    .iter()
                    .filter_map(|(name, used)| Some((used.clone(), prober.lack(name, used)?)));
                let lacks: Vec<_> = lacks.collect();
                found.lock().unwrap_or_else(PoisonError::into_inner).extend(lacks);
            });
        }
    });
    let found = found.into_inner().unwrap_or_else(PoisonError::into_inner);
    found.into_iter().collect()
}

struct Prober<'a> {
    context: &'a Context,
    containerd: OnceLock<Option<Containerd>>,
    /// Whether each registry accepts connections, once that is known.
    servers: HashMap<String, OnceLock<Result<(), Unreachable>>>,
    end: Instant,
}

impl Prober<'_> {
    /// Returns the reason why the runtime could not pull an image.
    fn lack(&self, name: &Reference, used: &Use) -> Option<Lack> {
        let certain = |reason: &str| Lack { reason: reason.to_owned(), is_certain: true };
        if used.policy == PullPolicy::Never {
            return Some(certain("its imagePullPolicy is Never"));
        }

        // The answer of a mirror or a proxy can differ from the one that this program gets.
        let containerd = self.containerd.get_or_init(|| Containerd::read(self.context)).as_ref()?;
        if !containerd.pulls_directly(&name.registry) || Instant::now() > self.end {
            return None;
        }
        let reached =
            self.servers.get(name.server())?.get_or_init(|| registry::reach(name.server()));
        if let Err(Unreachable { reason, is_silent }) = reached {
            return Some(Lack { reason: reason.clone(), is_certain: !is_silent });
        }

        // Some registries deny that an image exists unless the client may read it.
        let is_anonymous = !used.has_credentials && !pull::kubelet_has_credentials();
        let is_gone =
            is_anonymous && !containerd.has_login() && registry::lacks(name, self.context);
        is_gone.then(|| certain("its registry does not have it"))
    }
}
