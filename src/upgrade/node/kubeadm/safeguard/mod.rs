//! Checks around a run of kubeadm. Before it, the files that kubeadm will write must have the host's edits. Afterwards
//! they have them, the components work, and the cluster has its data; otherwise the previous files are restored.

use std::fs;
use std::path::PathBuf;
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

use super::addons::{Addons, Finished};
use super::mark::{Mark, Problem};
use super::previous::Previous;
use super::{Kubeadm, components};
use crate::edits::Edit;
use crate::edits::patches::Directory;
use crate::edits::record::{self, APPLIED, PLANNED, PREVIOUS, Record};
use crate::edits::render::{self, Configuration, Renderer, Texts};
use crate::kubectl::Kubectl;
use crate::kubelet::{self, flags_file};
use crate::layout::{self, API_SERVER, KUBELET, Root};
use crate::{tree, upgrade_process};
use kup_host::module_utils::{Context, Failure, Milestone, commands, hinted};
use kup_host::version::Version;

/// Time for a new component to be healthy, as in its startup probe.
const TIME_TO_WORK: Duration = Duration::from_mins(4);
/// Time to tell which component has failed.
const TIME_TO_TELL: Duration = Duration::from_secs(10);

/// The files and the processes of the host on which kubeadm runs.
#[derive(Clone, Copy)]
struct Host<'a> {
    root: Root<'a>,
    kill_kubeadm: &'a (dyn Fn() + Sync),
    restart_kubelet: &'a dyn Fn(),
}

pub(super) struct Safeguard<'a> {
    host: Host<'a>,
    context: &'a Context,
    module: &'a Kubeadm,
    target: Version,
    record: Option<Record>,
    previous: Option<Previous>,
    /// Reason why the data are not checked.
    pub warning: Option<String>,
}

impl<'a> Safeguard<'a> {
    pub(super) fn new(
        context: &'a Context,
        module: &'a Kubeadm,
        target: Version,
    ) -> Result<Self, Failure> {
        let host = Host {
            root: Root::HOST,
            kill_kubeadm: &upgrade_process::kill,
            restart_kubelet: &kubelet::restart,
        };
        Self::with_host(host, context, module, target)
    }

    fn with_host(
        host: Host<'a>,
        context: &'a Context,
        module: &'a Kubeadm,
        target: Version,
    ) -> Result<Self, Failure> {
        let record = Record::latest(host.root, target)?;
        let previous = Previous::from_interrupted_run(host.root, target, record.as_ref())?;
        Ok(Self { host, context, module, target, record, previous, warning: None })
    }

    /// Returns the phases to skip. The add-ons are left to [`Self::finish`], which checks the new components first.
    pub(super) fn skipped_phases(&self) -> Vec<&'static str> {
        Vec::from_iter(self.addons().are_deferred().then_some("addon"))
    }

    fn addons(&self) -> Addons<'_> {
        let Self { context, module, target, .. } = *self;
        Addons { root: self.host.root, context, module, target, record: self.record.as_ref() }
    }

    /// Runs kubeadm between the checks. Ends it as soon as the cluster has lost its data.
    pub(super) fn run<T>(
        &mut self,
        kubeadm: impl FnOnce() -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        self.begin()?;
        let Some(mark) = self.mark() else { return kubeadm() };
        let (result, (problem, seen)) = thread::scope(|scope| {
            let (is_running, end) = mpsc::channel();
            let mark = &mark;
            let kill_kubeadm = self.host.kill_kubeadm;
            let watch = scope.spawn(move || {
                let watched = mark.watch(&end);
                if watched.0.is_some() {
                    kill_kubeadm();
                }
                watched
            });
            let result = kubeadm();
            drop(is_running);
            (result, watch.join().unwrap_or((None, Instant::now())))
        });
        let problem = problem.or_else(|| match result {
            Ok(_) => mark.wait(false).err(),
            Err(_) => mark.final_problem(),
        });
        if problem.is_none()
            && result.is_err()
            && self.previous.as_ref().is_some_and(|it| it.files == render::live(self.host.root))
        {
            self.forget()?;
        }
        problem.map_or(result, |problem| Err(self.undo_for(&problem, Some(seen))))
    }

    fn begin(&mut self) -> Result<(), Failure> {
        let files = render::live(self.host.root);
        let expected = match (&self.previous, &self.record) {
            (Some(previous), _) => previous.expected.clone(),
            (None, Some(record)) => record.expected_in(&files)?,
            (None, None) => Vec::new(),
        };
        self.check_output(&files, &expected)?;
        if self.previous.is_some() {
            return Ok(());
        }
        let mut mark = None;
        if files.contains_key(API_SERVER) {
            let value = format!("{:032x}", rand::random::<u128>());
            let new = Mark::new(self.context, &self.module.kubeconfig, &files, value);
            match new.write() {
                Ok(()) => mark = Some(new.value),
                Err(failure) => {
                    self.warning = Some(format!(
                        "the cluster's data are not checked after kubeadm: {}",
                        failure.msg
                    ));
                }
            }
        }
        self.previous = Some(Previous::store(self.host.root, self.target, files, expected, mark)?);
        Ok(())
    }

    /// Fails if kubeadm would not write these values, with the configuration that the cluster has now.
    fn check_output(&mut self, files: &Texts, expected: &[Edit]) -> Result<(), Failure> {
        let kubeconfig = if files.contains_key(API_SERVER) {
            &self.module.kubeconfig
        } else {
            layout::KUBELET_CONF
        };
        let (kubectl, patches) = (Kubectl::new(self.context, kubeconfig), self.patches());
        let Some(record) = self.record.as_mut().filter(|_| !expected.is_empty()) else {
            return Ok(());
        };
        // Workers need not have kubectl.
        let read = |map: &str, key: &str| {
            let output = kubectl.run(
                &["get", "configmap", map, &format!("--output=jsonpath={{.data.{key}}}")],
                None,
            );
            tree::read(&output.ok()?.stdout).ok().filter(serde_json::Value::is_object)
        };
        let Configuration { cluster, kubelet } = &mut record.configuration;
        for (own, now) in [
            (&mut cluster.0, read("kubeadm-config", "ClusterConfiguration")),
            (kubelet, read("kubelet-config", "kubelet")),
        ] {
            *own = now.unwrap_or_else(|| own.take());
        }
        let directory =
            patches.map_or_else(|| Ok(Directory::default()), |it| Directory::read(&it))?;
        let renderer =
            Renderer::new(self.context, &commands::program(self.context, "kubeadm")?, files)?;
        let output =
            renderer.files(self.target, &record.configuration, &directory.with(&directory.own))?;
        match missing(expected, &output)? {
            None => Ok(()),
            Some(lost) => Err(hinted!(
                "cannot run kubeadm: it would not write {lost}";
                hint: "files, patches or the cluster's configuration have changed since they were compared; \
                 start the upgrade again instead of resuming it"
            )
            .with_milestones([Milestone::NewRunNeeded])),
        }
    }

    /// Returns the directory of patches that kubeadm gets.
    fn patches(&self) -> Option<PathBuf> {
        let Some(config) = &self.module.config else {
            return self.module.patches.as_ref().map(PathBuf::from);
        };
        let config = tree::read(&fs::read_to_string(config).ok()?).ok()?;
        let mut sections = ["apply", "node"].into_iter();
        sections
            .find_map(|section| config[section]["patches"]["directory"].as_str().map(PathBuf::from))
    }

    fn mark(&self) -> Option<Mark<'a>> {
        let previous = self.previous.as_ref()?;
        Some(Mark::new(
            self.context,
            &self.module.kubeconfig,
            &previous.files,
            previous.mark.clone()?,
        ))
    }

    /// Checks the result of kubeadm, also that of an interrupted run, and keeps the edits of the add-ons. While CoreDNS is
    /// held back, the upgrade counts as interrupted, so that any later run completes it.
    pub(super) fn finish(&self) -> Result<Finished, Failure> {
        let files = render::live(self.host.root);
        if let Some(previous) = &self.previous {
            if let Some(problem) = self.mark().and_then(|mark| mark.wait(false).err()) {
                return Err(self.undo_for(&problem, None));
            }
            if let Some(lost) = missing(&previous.expected, &files)? {
                return Err(for_edits(self.undo(&format!("kubeadm has not written {lost}"), None)));
            }
            if !previous.working.is_empty() {
                self.context.progress.report("checking the health of the new components");
            }
            if let Some(reason) = self.failed_component(TIME_TO_WORK) {
                return Err(self.undo(&reason, None));
            }
            flags_file::restore(self.host.root, &previous.kubelet_flags)?;
        }

        let mut finished = Finished::default();
        if files.contains_key(API_SERVER) && self.module.upgrades_addons() {
            finished = self.addons().finish(Previous::is_stored(self.host.root, self.target)?)?;
        }
        if !finished.holds_coredns {
            self.record_completion()?;
        }
        Ok(finished)
    }

    /// Completes an upgrade that has held CoreDNS back. Returns whether there was one.
    pub(super) fn release_coredns(&self) -> Result<bool, Failure> {
        if !Previous::is_stored(self.host.root, self.target)? {
            return Ok(false);
        }
        if !self.module.leaves_coredns {
            self.addons().upgrade_coredns()?;
        }
        self.record_completion().map(|()| true)
    }

    fn record_completion(&self) -> Result<(), Failure> {
        if let Some(record) = &self.record {
            record::write(self.host.root, APPLIED, record)?;
            record::remove(self.host.root, PLANNED)?;
        }
        self.forget()
    }

    /// Removes the stored state before the mark, which it would miss. So an interrupted run can leave a mark without a state.
    fn forget(&self) -> Result<(), Failure> {
        record::remove(self.host.root, PREVIOUS)?;
        let files = render::live(self.host.root);
        if files.contains_key(API_SERVER) {
            let _ =
                Mark::new(self.context, &self.module.kubeconfig, &files, String::new()).delete();
        }
        Ok(())
    }

    fn failed_component(&self, time: Duration) -> Option<String> {
        let Previous { working, files, began, .. } = self.previous.as_ref()?;
        components::failure(
            self.host.root,
            working,
            files,
            std::time::UNIX_EPOCH + Duration::from_secs(began.as_second().unsigned_abs()),
            time,
        )
    }

    fn undo_for(&self, problem: &Problem, seen: Option<Instant>) -> Failure {
        if matches!(problem, Problem::Unavailable(_))
            && let Some(reason) = self.failed_component(TIME_TO_TELL)
        {
            return self.undo(&reason, seen);
        }
        for_edits(self.undo(&problem.to_string(), seen))
    }

    /// Restores the previous files, and returns the failure of the task. `seen` is when the data were last there.
    fn undo(&self, problem: &str, seen: Option<Instant>) -> Failure {
        let Some(previous) = &self.previous else { return Failure::new(problem) };
        let began = Instant::now();
        let difference = previous.difference(self.host.root);
        let mut text =
            format!("stopped the upgrade to v{} on this node: {problem}{difference}", self.target);
        let begun = difference.keeps_etcd.then_some(Milestone::Begun);

        let restored = previous.restore(self.host.root, self.host.restart_kubelet, &difference);
        let recovered = restored.map_err(String::from).and_then(|()| {
            self.mark()
                .map_or(Ok(()), |mark| mark.wait(true).map_err(|problem| problem.to_string()))
        });
        match (recovered, self.mark()) {
            (Err(reason), _) => {
                text += &format!(
                    "\nthe previous files did not repair this: {reason}\n\
                     hint: they are in {}/{PREVIOUS}; no data were deleted",
                    record::DIRECTORY
                );
                let is_down = previous.files.contains_key(API_SERVER);
                return Failure { changed: true, ..Failure::new(text) }.with_milestones(
                    begun.into_iter().chain(is_down.then_some(Milestone::ApiDown)),
                );
            }
            (Ok(()), Some(_)) => {
                let seconds = seen.unwrap_or(began).elapsed().as_secs();
                let time = if seen.is_some() { "at most" } else { "at least" };
                text += &format!(
                    "\nthe previous manifests are restored, and the data can be read again; this lasted {time} \
                     {seconds} seconds"
                );
                if let Some((_, new)) = &difference.directories {
                    text += &format!(", and what was written in that time is only in {new}");
                }
            }
            (Ok(()), None) => text += "\nthe previous files are restored",
        }
        let _ = self.forget();
        Failure { changed: true, ..Failure::new(text) }.with_milestones(begun)
    }
}

/// Adds the next step to a failure that an unknown edit can have caused.
fn for_edits(failure: Failure) -> Failure {
    failure
        .with_hint("run kup-play precheck, which lists the edits that kubeadm does not know")
        .with_milestones([Milestone::NewRunNeeded])
}

/// Lists the values that the files lack, if there are any.
fn missing(expected: &[Edit], files: &Texts) -> Result<Option<String>, Failure> {
    let documents = render::documents(files)?;
    let lost = expected.iter().filter(|edit| !edit.holds_in(&documents));
    let name = |edit: &Edit| {
        if edit.component == KUBELET { "the kubelet".to_owned() } else { edit.component.clone() }
    };
    let lost: Vec<_> = lost.map(|edit| format!("{edit} for {}", name(edit))).collect();
    Ok((!lost.is_empty()).then(|| lost.join(", ")))
}

#[cfg(test)]
mod tests;
