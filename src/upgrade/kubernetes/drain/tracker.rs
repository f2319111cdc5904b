//! Tracks the objects that a drain waits for: pods, budgets and attachments of volumes.

use std::collections::HashMap;
use std::time::Duration;

use serde_json::Value as Json;
use tokio::time::{Instant, sleep_until};

use super::pod::uid;
use crate::watch::Watch;
use crate::{Api, ApiError, CollectionPath, Query};

/// Minimum time between two lists, where watches fail.
const PAUSE: Duration = Duration::from_secs(1);

/// Objects of a collection, listed once and then watched.
pub(super) struct Tracker<'a> {
    api: &'a Api,
    path: &'a CollectionPath,
    query: Query,
    watch: Option<Watch>,
    next_list: Instant,
    /// Objects by UID: one with the same name but another UID is a replacement.
    objects: HashMap<String, Json>,
}

impl<'a> Tracker<'a> {
    pub(super) fn new(api: &'a Api, path: &'a CollectionPath, query: Query) -> Self {
        Self { api, path, query, watch: None, next_list: Instant::now(), objects: HashMap::new() }
    }

    /// Returns the current state of the object, if it still exists.
    pub(super) fn get(&self, object: &Json) -> Option<&Json> {
        self.objects.get(&uid(object))
    }

    pub(super) fn objects(&self) -> impl Iterator<Item = &Json> {
        self.objects.values()
    }

    /// Waits until an object may have changed; the first call returns immediately.
    pub(super) async fn change(&mut self) -> Result<(), ApiError> {
        let event = match &mut self.watch {
            Some(watch) => watch.next().await,
            None => None,
        };
        match event {
            Some(event) if event["type"] == "DELETED" => {
                self.objects.remove(&uid(&event["object"]));
            }
            Some(mut event) if event["type"] != "ERROR" => {
                let object = event["object"].take();
                self.objects.insert(uid(&object), object);
            }
            // The watch has ended, or its version has expired (410).
            _ => self.list().await?,
        }
        Ok(())
    }

    async fn list(&mut self) -> Result<(), ApiError> {
        self.watch = None;
        sleep_until(self.next_list).await;
        let (objects, version) = self.api.list_at(self.path, &self.query).await?;
        self.objects = objects.into_iter().map(|object| (uid(&object), object)).collect();
        // Without a watch, the next call lists the objects again, with retries while the server restarts.
        self.watch = self.api.watch(self.path, &self.query, &version).await.ok();
        self.next_list = Instant::now() + PAUSE;
        Ok(())
    }
}
