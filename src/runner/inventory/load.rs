//! Loading of the inventory from its sources.

use std::path::{Path, PathBuf};

use super::range::RangeError;
use super::settings::{GroupNames, Plugin, Reading};
use super::vars_files::VarsDirectories;
use super::{Inventory, address, file};
use crate::source::{Error, Span};
use crate::template::{Value, Variable};

/// Maximum number of hosts. More are most likely a mistake in a range.
const MAX_HOSTS: usize = 500_000;

/// State of reading the sources into an inventory.
pub struct Reader<'a> {
    pub inventory: &'a mut Inventory,
    pub warnings: &'a mut Vec<String>,
    pub reading: &'a Reading,
    /// Directories of the files that have been read so far.
    pub directories: Vec<PathBuf>,
}

impl Inventory {
    /// Reads all sources (paths, host lists such as `a,b,`, clusters as `cluster:KUBECONFIG`) and
    /// the variable directories next to them and next to the playbook. Returns the inventory and
    /// warnings.
    ///
    /// A path that does not exist only causes a warning, as in Ansible, and so does an invalid file
    /// in a directory of sources. An invalid source that was named explicitly is an error unless
    /// INVENTORY_ANY_UNPARSED_IS_FAILED is set to false.
    pub fn load(sources: &[String], reading: &Reading) -> Result<(Self, Vec<String>), Error> {
        let mut inventory = Self {
            group_names: reading.group_names,
            mismatch: reading.mismatch,
            cluster_source: reading.cluster_source,
            merge_hashes: reading.merge_hashes,
            ..Self::default()
        };
        let mut warnings = Vec::new();
        let mut reader = Reader {
            inventory: &mut inventory,
            warnings: &mut warnings,
            reading,
            directories: Vec::new(),
        };
        let mut any = false;
        for source in sources.iter().filter(|source| !source.is_empty()) {
            any |= reader.source(source)?;
        }
        if !any && reading.all_unparsed_fails {
            return Err(Error::new(
                "No inventory was parsed, please check your configuration and options.",
            ));
        }
        inventory.directories =
            VarsDirectories::from_sources(sources, reading.playbook_dir.clone());
        inventory.directories.playbook_is_built_in = reading.playbook_is_built_in;
        inventory.directories.working.clone_from(&reading.working_dir);
        warnings.extend(inventory.settle());
        warnings.extend(inventory.odd_group_names());
        inventory.load_vars_files()?;
        let added = reading
            .cluster_source
            .map_or(Ok(()), |cluster| cluster.add_groups(&mut inventory, &reading.extra));
        // In other playbooks, the variable can be the user's own.
        if reading.has_settings {
            added?;
            if let Some(cluster) = reading.cluster_source {
                warnings.extend(cluster.guess_groups(&mut inventory)?);
            }
        }
        warnings.extend(inventory.directories.extension_warnings());
        if !any && reading.unparsed_warning {
            warnings
                .push("No inventory was parsed, only implicit localhost is available".to_owned());
        }
        Ok((inventory, warnings))
    }

    /// Returns a warning about group names that are not valid variable names.
    pub fn odd_group_names(&self) -> Option<String> {
        let what = match self.group_names {
            GroupNames::KeptSilently | GroupNames::ReplacedSilently => return None,
            GroupNames::Replaced => "and automatically replaced",
            GroupNames::Kept => "but not replaced",
        };
        let names: Vec<&str> = self.invalid_group_names.iter().map(String::as_str).collect();
        (!names.is_empty()).then(|| {
            format!("Invalid characters were found in group names {what}: {}", names.join(", "))
        })
    }
}

/// Returns whether a source is a host list rather than a path.
pub fn is_host_list(source: &str) -> bool {
    source.contains(',') && !Path::new(source).exists()
}

impl Reader<'_> {
    /// Reads a source. Returns whether any plugin could read it.
    fn source(&mut self, source: &str) -> Result<bool, Error> {
        if let Some(read) =
            self.reading.cluster_source.and_then(|cluster| cluster.read(self, source))
        {
            return self.evaluate_attempts(source, vec![("cluster", read)], true);
        }
        if is_host_list(source) {
            let enabled = self.reading.plugins.contains(&Plugin::HostList);
            let read = enabled.then(|| (Plugin::HostList.name(), self.host_list(source)));
            return self.evaluate_attempts(source, read.into_iter().collect(), true);
        }
        let path = std::path::absolute(source)
            .map_err(|error| Error::new(format!("cannot use {source} as a path: {error}")))?;
        self.path(&path, true)
    }

    /// Reads a file or a directory. `named` is set if the user named it, as opposed to a file found
    /// in a directory.
    fn path(&mut self, path: &Path, named: bool) -> Result<bool, Error> {
        let source = path.display().to_string();
        if path.is_dir() {
            let mut any = false;
            for entry in sorted_entries(path)? {
                let cluster = self.reading.cluster_source;
                if !self.reading.ignores(&entry) && !cluster.is_some_and(|own| own.is_own(&entry)) {
                    any |= self.path(&entry, false)?;
                }
            }
            return if any { Ok(true) } else { self.evaluate_attempts(&source, Vec::new(), named) };
        }
        let attempts = if path.exists() { file::read(self, path) } else { Vec::new() };
        let read = self.evaluate_attempts(&source, attempts, named)?;
        if read && let Some(directory) = path.parent() {
            self.directories.push(directory.to_owned());
        }
        Ok(read)
    }

    /// Evaluates the attempts of the plugins to read a source. Only the last one can have
    /// succeeded. Returns whether it has.
    fn evaluate_attempts(
        &mut self,
        source: &str,
        attempts: Vec<(&str, Result<(), Error>)>,
        named: bool,
    ) -> Result<bool, Error> {
        let mut failures = Vec::new();
        for (plugin, attempt) in attempts {
            match attempt {
                Ok(()) => return Ok(true),
                Err(error) => failures.push((plugin, error)),
            }
        }
        let fails = self.reading.any_unparsed_fails;
        if fails == Some(true) {
            let why = failures.first().map_or(String::new(), |(_, error)| format!(": {error}"));
            let text = format!("Completely failed to parse inventory source {source}{why}");
            return Err(Error::new(text));
        }
        if fails.is_none() && named && !failures.is_empty() {
            return Err(failures.swap_remove(0).1);
        }
        for (plugin, error) in failures {
            let text = format!(" * Failed to parse {source} with {plugin} plugin: {error}");
            self.warnings.push(text);
        }
        self.warnings.push(format!("Unable to parse {source} as an inventory source"));
        Ok(false)
    }

    fn host_list(&mut self, source: &str) -> Result<(), Error> {
        let wrong = |text: String| {
            let plugin = Plugin::HostList.name();
            Error::new(format!("Failed to parse {source} with {plugin}: {text}"))
        };
        for pattern in source.split(',').map(str::trim).filter(|pattern| !pattern.is_empty()) {
            let (names, port) = match address::expand(pattern) {
                // As in Ansible, an invalid range is used as a host name.
                Err(error @ RangeError::Form(_)) => {
                    let reason = "Unable to parse address from hostname, leaving unchanged";
                    self.warnings.push(format!("{reason}:\n  {error}"));
                    (vec![pattern.to_owned()], None)
                }
                expanded => expanded.map_err(|error| wrong(error.to_string()))?,
            };
            self.check_host_count(names.len()).map_err(wrong)?;
            for name in names {
                if !self.inventory.hosts.contains_key(&name) {
                    self.host(&name, "ungrouped", port, None);
                }
            }
        }
        Ok(())
    }

    /// Checks the number of hosts, because a short range can expand to many.
    pub fn check_host_count(&self, count: usize) -> Result<(), String> {
        match self.inventory.hosts.len() + count {
            0..=MAX_HOSTS => Ok(()),
            _ => Err(format!("cannot add more hosts: the limit is {MAX_HOSTS}")),
        }
    }

    /// Adds the hosts of a pattern to a group and returns their names.
    pub(super) fn hosts(
        &mut self,
        pattern: &str,
        group: &str,
        span: &Span,
    ) -> Result<Vec<String>, Error> {
        let (names, port) =
            address::expand(pattern).map_err(|error| span.error(error.to_string()))?;
        self.check_host_count(names.len()).map_err(|error| span.error(error))?;
        for name in &names {
            self.host(name, group, port, Some(span.path()));
        }
        Ok(names)
    }

    fn host(&mut self, name: &str, group: &str, port: Option<u16>, source: Option<&Path>) {
        self.inventory.declare_host(name, group, source);
        if let Some(port) = port {
            let port = Variable::Data(Value::from(port));
            self.inventory.set_host_variable(name, "ansible_port", port);
        }
    }
}

/// Returns the entries of a directory, sorted by name.
pub(crate) fn sorted_entries(directory: &Path) -> Result<Vec<PathBuf>, Error> {
    let wrong =
        |error: std::io::Error| Error::new(format!("cannot read {}: {error}", directory.display()));
    let mut paths = Vec::new();
    for entry in std::fs::read_dir(directory).map_err(wrong)? {
        paths.push(entry.map_err(wrong)?.path());
    }
    paths.sort();
    Ok(paths)
}
