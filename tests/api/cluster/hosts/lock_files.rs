//! Real lock files for scripted hosts. Without them, each run gets the lock of a host, and only the Lease excludes others.

use std::path::PathBuf;

use serde_json::{Value as Json, json};

use super::{Hosts, Script, lock};
use kup_host::module_utils::{Context, Reply};

const DIRECTORY: &str = "locks";

impl Hosts {
    pub(crate) fn enable_lock_files(&self) {
        let directory = lock(&self.script).files.path(DIRECTORY);
        std::fs::create_dir(directory).expect("cannot create a directory");
    }

    pub(crate) fn lock_file(&self, host: &str) -> PathBuf {
        lock(&self.script).lock_file(host)
    }
}

impl Script {
    pub(super) fn has_lock_files(&self) -> bool {
        self.files.path(DIRECTORY).exists()
    }

    /// Runs the real module.
    pub(super) fn cluster_lock(&self, host: &str, mut arguments: Json) -> Reply {
        arguments["path"] = json!(self.lock_file(host));
        let module = kup_node::HOST_MODULES.find("cluster_lock").expect("the module");
        (module.run)(arguments, &Context::default())
    }

    fn lock_file(&self, host: &str) -> PathBuf {
        self.files.path(DIRECTORY).join(host).with_extension("json")
    }
}
