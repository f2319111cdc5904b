//! The file with the settings: a `ClusterConfiguration`, a `KubeletConfiguration` and a `KubeProxyConfiguration`. What it leaves
//! out stays as it is: a whole kind, or a section of the first.

use std::path::Path;

use serde_json::{Value as Json, json};

use super::emulation;
use crate::source::{self, Error, Node, suggest};
use kup_node::cluster_configuration::ClusterConfiguration;

pub(super) const CLUSTER: &str = ClusterConfiguration::KIND;
pub(super) const KUBELET: &str = "KubeletConfiguration";
pub(super) const PROXY: &str = "KubeProxyConfiguration";
/// Kinds of the file with which a cluster was created. They have no effect later.
const IGNORED: [&str; 2] = ["InitConfiguration", "JoinConfiguration"];
pub(super) const SECTIONS: [&str; 3] = ["apiServer", "controllerManager", "scheduler"];
/// Fields of `etcd.local` that can change.
const OF_ETCD: [&str; 2] = ["extraArgs", "extraEnvs"];
/// Fields that kubeadm fills in, and without which kube-proxy does not work.
const OF_PROXY: [&str; 2] = ["clientConnection", "clusterCIDR"];
const HEADER: &str = "# Settings of the cluster. Edit them, then run: kup-play reconfigure FILE\n";

/// Reads the documents of a file, and checks what does not depend on the cluster.
pub(crate) fn read(path: &Path) -> Result<Vec<Node>, Error> {
    let mut documents = source::load_all_strictly(path)?;
    documents.retain(|document| !document.to_json().is_null());

    let kinds = documents.iter().map(kind_of).collect::<Result<Vec<_>, _>>()?;
    if kinds.iter().all(|(name, _)| IGNORED.contains(name)) {
        let error = Error::new(format!("{} has no settings that can change", path.display()));
        return Err(error.with_help("write one with kup-play reconfigure --export FILE"));
    }
    Ok(documents)
}

/// Returns the kind of a document, and the node that has it.
fn kind_of(document: &Node) -> Result<(&str, &Node), Error> {
    let kind =
        document.get("kind").ok_or_else(|| document.span.error("this document has no kind"))?;
    let name = kind.as_str().unwrap_or_default();
    match [CLUSTER, KUBELET, PROXY].contains(&name) || IGNORED.contains(&name) {
        true => Ok((name, kind)),
        false => Err(unknown(kind, "kind", [CLUSTER, KUBELET, PROXY])),
    }
}

/// The three configurations. That of kube-proxy is null in a cluster without it.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Configurations {
    pub cluster: ClusterConfiguration,
    pub kubelet: Json,
    pub proxy: Json,
}

impl Configurations {
    /// Formats the settings that can change.
    pub(super) fn export(&self) -> Result<String, serde_yaml::Error> {
        let mut cluster = json!({"apiVersion": self.cluster["apiVersion"], "kind": CLUSTER});
        let plain = emulation::without_soak(&self.cluster);
        for section in SECTIONS {
            cluster[section] = plain.get(section).cloned().unwrap_or_else(|| json!({}));
        }
        if let Some(mut local) = self.cluster["etcd"]["local"].as_object().cloned() {
            local.retain(|key, _| OF_ETCD.contains(&key.as_str()));
            cluster["etcd"] = json!({"local": local});
        }
        let documents =
            [&cluster, &self.kubelet, &self.proxy].into_iter().filter(|it| it.is_object());
        let texts: Result<Vec<_>, _> = documents.map(kup_host::yaml::to_string).collect();
        Ok(format!("{HEADER}{}", texts?.join("---\n")))
    }

    /// Returns the configurations with the documents of a file, and the kinds that it has.
    pub(super) fn with(&self, documents: &[Node]) -> Result<(Self, Vec<String>), Error> {
        let (mut new, mut kinds) = (self.clone(), Vec::new());
        for document in documents.iter().filter(|document| !document.to_json().is_null()) {
            let (name, kind) = kind_of(document)?;
            let own = match name {
                CLUSTER => &mut new.cluster,
                KUBELET => &mut new.kubelet,
                PROXY => &mut new.proxy,
                _ => continue,
            };
            if kinds.iter().any(|known| known == name) {
                return Err(kind.span.error(format!("this is the second {name}")));
            }
            kinds.push(name.to_owned());
            if own.is_null() {
                return Err(kind.span.error("the cluster has no ConfigMap kube-proxy"));
            }
            let mut given = document.to_json();
            if given["apiVersion"] != own["apiVersion"] {
                let span = &document.get("apiVersion").unwrap_or(document).span;
                let error = span.error(format!(
                    "the cluster's {name} has the apiVersion {}",
                    own["apiVersion"]
                ));
                return Err(
                    error.with_help("write the file anew with kup-play reconfigure --export FILE")
                );
            }
            if name == CLUSTER {
                change_cluster(own, document)?;
                emulation::keep(&self.cluster, own);
                continue;
            }
            for field in OF_PROXY.into_iter().filter(|field| own.get(field).is_some()) {
                if given.get(field).is_none() {
                    given[field] = own[field].clone();
                }
            }
            *own = given;
        }
        Ok((new, kinds))
    }

    /// Returns warnings about documents that do something else than their author may expect.
    pub(super) fn warnings(&self, documents: &[Node]) -> Vec<String> {
        let (mut warnings, cluster) = (Vec::new(), emulation::without_soak(&self.cluster));
        for document in documents {
            match kind_of(document).map_or("", |(name, _)| name) {
                CLUSTER => warnings.extend(
                    SECTIONS.iter().filter_map(|name| partial(name, &cluster[name], document.get(name)?)),
                ),
                KUBELET => warnings.extend(partial(KUBELET, &self.kubelet, document)),
                PROXY => warnings.extend(partial(PROXY, &self.proxy, document)),
                name => warnings.push(format!(
                    "{}: the {name} is ignored, because kubeadm reads it only when it sets up a node",
                    location(document)
                )),
            }
        }
        warnings
    }
}

/// Returns a warning about a document or a section that looks like an excerpt: it removes at least as many fields as it has.
fn partial(name: &str, own: &Json, given: &Node) -> Option<String> {
    let is_setting =
        |field: &&str| !["apiVersion", "kind"].contains(field) && !OF_PROXY.contains(field);
    let count = entries(given).map(|(field, ..)| field).filter(is_setting).count();
    let fields = own.as_object()?.keys().map(String::as_str).filter(is_setting);
    let removed: Vec<_> = fields.filter(|field| given.get(field).is_none()).collect();

    (count > 0 && removed.len() >= count).then(|| {
        format!(
            "{}: a partial {name} replaces the whole one of the cluster, and removes the rest: {}\n\
             hint: to change single settings, edit the file that kup-play reconfigure --export writes",
            location(given),
            removed.join(", ")
        )
    })
}

fn location(node: &Node) -> String {
    format!("{}:{}", node.span.path().display(), node.span.line)
}

fn entries(node: &Node) -> impl Iterator<Item = (&str, &Node, &Node)> {
    node.as_map()
        .unwrap_or_default()
        .iter()
        .map(|(key, value)| (key.as_str().unwrap_or_default(), key, value))
}

fn change_cluster(cluster: &mut Json, document: &Node) -> Result<(), Error> {
    for (name, key, value) in entries(document) {
        match name {
            _ if SECTIONS.contains(&name) => {
                check_strings(value)?;
                let section =
                    Some(value.to_json()).filter(|it| !it.is_null()).unwrap_or_else(|| json!({}));
                if cluster.get(name).is_some() || section != json!({}) {
                    cluster[name] = section;
                }
            }
            "etcd"
                if cluster["etcd"]["local"].is_object()
                    && entries(value).all(|(name, ..)| name == "local") =>
            {
                let (own, given) =
                    (&mut cluster["etcd"]["local"], value.get("local").unwrap_or(value));
                check_strings(given)?;
                for (name, key, value) in
                    entries(given).filter(|(name, ..)| !OF_ETCD.contains(name))
                {
                    check_unchanged(&own[name], key, value, &OF_ETCD)?;
                }
                for field in OF_ETCD {
                    let value = given.get(field).map(Node::to_json).filter(|it| !it.is_null());
                    kup_node::edits::document::set(own, &[field.to_owned()], value.as_ref());
                }
            }
            _ => check_unchanged(
                &cluster[name],
                key,
                value,
                &["apiServer", "controllerManager", "etcd", "scheduler"],
            )?,
        }
    }
    Ok(())
}

/// Checks that the values of a component's flags and variables are strings. kubeadm's error would have no location.
fn check_strings(section: &Node) -> Result<(), Error> {
    for list in ["extraArgs", "extraEnvs"].into_iter().filter_map(|name| section.get(name)) {
        let listed =
            list.as_seq().unwrap_or_default().iter().filter_map(|entry| entry.get("value"));
        // Before v1beta4, flags are a mapping.
        for value in listed.chain(entries(list).map(|(_, _, value)| value)) {
            let given = value.to_json();
            if given.is_number() || given.is_boolean() {
                let error = value.span.error(format!("invalid value {given}: expected a string"));
                return Err(error.with_help("put it in quotes"));
            }
        }
    }
    Ok(())
}

/// Checks a field that cannot change. The cluster can have defaults that the file lacks.
fn check_unchanged(own: &Json, key: &Node, value: &Node, others: &[&str]) -> Result<(), Error> {
    fn has(own: &Json, given: &Json) -> bool {
        given
            .as_object()
            .map_or(own == given, |given| given.iter().all(|(key, it)| has(&own[key], it)))
    }
    let name = key.as_str().unwrap_or_default();
    match suggest(name, others.iter().copied()).filter(|_| own.is_null()) {
        Some(near) if near != name => {
            Err(key.span.error(format!("unknown field '{name}': did you mean '{near}'?")))
        }
        _ if has(own, &value.to_json()) => Ok(()),
        _ => Err(key
            .span
            .error(format!("cannot change {name}"))
            .with_help(format!("remove it; these can change: {}", others.join(", ")))),
    }
}

fn unknown<const N: usize>(name: &Node, what: &str, known: [&str; N]) -> Error {
    let text = name.as_str().unwrap_or_default();
    let help = suggest(text, known)
        .map_or(format!("expected {}", known.join(", ")), |near| format!("did you mean '{near}'?"));
    name.span.error(format!("unknown {what} '{text}': {help}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::source::load_all_str;

    const HEAD: &str = "apiVersion: v4\nkind: ClusterConfiguration\n";

    fn cluster() -> Configurations {
        Configurations {
            cluster: json!({"apiVersion": "v4", "kind": CLUSTER, "kubernetesVersion": "v1.33.4", "scheduler": {"extraArgs": [1]},
                "networking": {"dnsDomain": "a", "podSubnet": "b"}, "etcd": {"local": {"dataDir": "/d", "extraArgs": [2]}}}).into(),
            kubelet: json!({"apiVersion": "v1", "kind": KUBELET, "maxPods": 1, "syncFrequency": "0s", "on": "yes"}),
            proxy: json!({"apiVersion": "v1", "kind": PROXY, "clusterCIDR": "b", "mode": ""}),
        }
    }

    fn with(text: &str) -> Result<Configurations, String> {
        let documents = load_all_str(text, Path::new("file.yml")).expect("YAML");
        cluster().with(&documents).map(|(new, _)| new).map_err(|error| error.to_string())
    }

    #[test]
    fn export_changes_nothing_and_has_no_version() {
        let text = cluster().export().expect("YAML");
        assert!(!text.contains("1.33.4") && !text.contains("dataDir"), "{text}");
        assert_eq!(with(&format!("{}---\n", text.replace('\n', "\r\n"))), Ok(cluster()));
    }

    #[test]
    fn sections_that_are_left_out_stay() {
        let text = format!(
            "{HEAD}networking: {{podSubnet: b}}\netcd: {{local: {{}}}}\n---\n{{apiVersion: v1, kind: {PROXY}}}"
        );
        let mut expected = cluster();
        expected.cluster["etcd"] = json!({"local": {"dataDir": "/d"}});
        expected.proxy = json!({"apiVersion": "v1", "kind": PROXY, "clusterCIDR": "b"});
        assert_eq!(with(&text), Ok(expected));
    }

    #[test]
    fn ignored_and_partial_documents_cause_warnings() {
        let warnings = |text: &str| {
            cluster().warnings(&load_all_str(text, Path::new("file.yml")).expect("YAML"))
        };
        assert_eq!(warnings(&cluster().export().expect("YAML")), [""; 0]);
        assert_eq!(warnings(&format!("{{kind: {KUBELET}, maxPods: 2, 'on': 'no'}}")), [""; 0]);

        for (text, part) in [
            (
                format!("{HEAD}---\nkind: InitConfiguration"),
                "file.yml:4: the InitConfiguration is ignored",
            ),
            (format!("{{kind: {PROXY}, metricsBindAddress: a}}"), "removes the rest: mode\n"),
            (format!("{HEAD}scheduler: {{extraVolumes: []}}"), "file.yml:3: a partial scheduler"),
        ] {
            let [warning] = &warnings(&text)[..] else { panic!("{:?}", warnings(&text)) };
            assert!(warning.contains(part), "{warning}");
        }
    }

    #[test]
    fn errors_have_their_location() {
        for (text, parts) in [
            (format!("{HEAD}apiserver: {{}}"), ["file.yml:3", "did you mean 'apiServer'"]),
            (
                format!("{HEAD}kubernetesVersion: v1.34.0"),
                ["file.yml:3", "cannot change kubernetesVersion"],
            ),
            (
                format!("{HEAD}etcd:\n  local: {{dataDir: /e}}"),
                ["file.yml:4", "cannot change dataDir"],
            ),
            (
                format!("{HEAD}etcd:\n  external: {{endpoints: [a]}}"),
                ["file.yml:3", "cannot change etcd"],
            ),
            (format!("{HEAD}---\n{HEAD}"), ["file.yml:5", "the second ClusterConfiguration"]),
            (
                format!("{HEAD}scheduler:\n  extraArgs:\n  - {{name: v, value: 2}}"),
                ["file.yml:5", "expected a string"],
            ),
            (
                format!("{HEAD}etcd:\n  local: {{extraArgs: {{a: true}}}}"),
                ["file.yml:4", "put it in quotes"],
            ),
            (HEAD.replace("v4", "v3"), ["file.yml:1", "--export"]),
            ("kind: KubeletConfig".to_owned(), ["file.yml:1", "unknown kind"]),
        ] {
            let error = with(&text).expect_err("an error");
            assert!(parts.iter().all(|part| error.contains(part)), "{error}");
        }
    }

    #[test]
    fn file_fits_during_and_after_a_soak() {
        let flag = |name: &str, value: &str| json!({"name": name, "value": value});
        let (emulated, own) = (flag("emulated-version", "1.32"), flag("v", "2"));
        let with_flags = |server: Json, scheduler: Json| {
            let mut all = cluster();
            (all.cluster["apiServer"], all.cluster["scheduler"]) = (server, scheduler);
            all
        };
        let plain = with_flags(json!({}), json!({"extraArgs": [own]}));
        let soaking =
            with_flags(json!({"extraArgs": [emulated]}), json!({"extraArgs": [emulated, own]}));
        let apply = |to: &Configurations, text: &str| {
            to.with(&load_all_str(text, Path::new("file.yml")).expect("YAML")).expect("settings").0
        };

        let export = plain.export().expect("YAML");
        assert_eq!(soaking.export().expect("YAML"), export);
        assert_eq!(apply(&soaking, &export), soaking);

        let emptied = apply(&soaking, &format!("{HEAD}scheduler: {{}}"));
        assert_eq!(emptied.cluster["scheduler"], json!({"extraArgs": [emulated]}));
        assert_eq!(apply(&plain, &format!("{HEAD}apiServer: {{extraArgs: [{emulated}]}}")), plain);
    }
}
