//! A value in a component's document.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value as Json;

use super::document::{self, Documents, FLAGS};
use super::ports::{self, PORTS, Port};
use super::{ETCD, KUBELET, flags};
use crate::etcd_flags::{self, Successor};
use crate::tree;
use kup_host::credentials;
use kup_host::lists::first_names;
use kup_host::module_utils::glob;

/// Maximum length of a value that is shown.
const SHOWN: usize = 100;
/// Keys whose values can be secrets.
const PRIVATE: [&str; 5] = ["data", "env", "exec", "httpHeaders", "staticPodURLHeader"];

/// Words in the keys of a file whose values can be secrets.
const SECRET: [&str; 4] = ["key", "password", "secret", "token"];

/// A value that a component's document has, or lacks.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Edit {
    /// A static pod, `kubelet`, or an object of an add-on, such as `deployment/coredns`.
    pub component: String,
    /// Keys in the document, as `document::normalize` returns it.
    pub path: Vec<String>,
    /// `None` if the value was removed.
    pub value: Option<Json>,
}

impl Edit {
    /// Returns the values of `live` that differ from those of `written`, in the order of `live`.
    pub fn all(component: &str, live: &Json, written: &Json) -> Vec<Self> {
        let mut found = Vec::new();
        let root = Self { component: component.to_owned(), path: Vec::new(), value: None };
        root.compare(Some(live), Some(written), &mut found);
        found
    }

    /// Reads the edits in a record. Earlier releases have stored all ports of a container as one.
    pub(crate) fn read_all<'de, D: Deserializer<'de>>(input: D) -> Result<Vec<Self>, D::Error> {
        let split = |edit: Self| match (edit.in_container().as_deref(), &edit.value) {
            (Some([PORTS]), Some(Json::Array(list))) => {
                let port = |(key, value)| Self {
                    component: edit.component.clone(),
                    path: [edit.path.clone(), vec![key]].concat(),
                    value: Some(value),
                };
                ports::by_key(list).into_iter().map(port).collect()
            }
            (Some([PORTS]), None) => Vec::new(),
            _ => vec![edit.clone()],
        };
        Ok(Vec::deserialize(input)?.into_iter().flat_map(split).collect())
    }

    fn compare(&self, live: Option<&Json>, written: Option<&Json>, found: &mut Vec<Self>) {
        if let (Some(Json::Object(live)), Some(Json::Object(written))) = (live, written)
            && self.port().is_none()
        {
            for key in live.keys().chain(written.keys().filter(|key| !live.contains_key(*key))) {
                let mut inner = self.clone();
                inner.path.push(key.clone());
                inner.compare(live.get(key), written.get(key), found);
            }
            return;
        }
        let edit = Self { value: live.cloned(), ..self.clone() };
        if !edit.equals(written) {
            found.push(edit);
        }
    }

    /// Returns the value that these documents have in the same place.
    pub fn found_in<'a>(&self, documents: &'a Documents) -> Option<&'a Json> {
        document::get(documents.get(&self.component)?, &self.path)
    }

    /// Returns whether a value has the same meaning as this one.
    pub fn equals(&self, other: Option<&Json>) -> bool {
        match (&self.value, other, self.flag()) {
            (Some(own), Some(other), Some(name)) => flags::is_in_effect(name, own, other),
            (Some(own), Some(other), None) => tree::is_equivalent(own, other),
            (own, other, _) => own.is_none() && other.is_none(),
        }
    }

    /// Returns whether the documents have this value. Kubernetes' types add defaults to objects, and omit zero values.
    pub fn holds_in(&self, documents: &Documents) -> bool {
        let found = self.found_in(documents);
        match &self.value {
            Some(own) if self.flag().is_none() && self.component != KUBELET => {
                tree::is_part_of(own, found)
            }
            _ => self.equals(found),
        }
    }

    /// Removes the default of a flag that a later occurrence overrides, as after a patch.
    pub(super) fn without_overridden(self, defaults: &Documents) -> Self {
        let values = self.flag().zip(self.value.as_ref()).zip(self.found_in(defaults));
        let rest = values.and_then(|((name, own), default)| flags::after(name, own, default));
        Self { value: rest.or(self.value), ..self }
    }

    pub fn is_in_place_of(&self, other: &Self) -> bool {
        (&self.component, &self.path) == (&other.component, &other.path)
    }

    pub fn keys(&self) -> Vec<&str> {
        self.path.iter().map(String::as_str).collect()
    }

    /// Returns the keys below the component's own container, if the value is there.
    pub fn in_container(&self) -> Option<Vec<&str>> {
        let keys = self.keys();
        let name = self.component.rsplit('/').next();
        let spec = keys.strip_prefix(&["spec", "template"]).unwrap_or(&keys);
        match spec {
            ["spec", "containers", container, rest @ ..] if Some(*container) == name => {
                Some(rest.to_vec())
            }
            _ => None,
        }
    }

    /// Returns the name of the flag, if the value is one.
    pub fn flag(&self) -> Option<&str> {
        match self.in_container()?.as_slice() {
            [FLAGS, name] => Some(name),
            _ => None,
        }
    }

    /// Returns the identity of the container's port, if the value is one.
    pub(super) fn port(&self) -> Option<Port<'_>> {
        match self.in_container()?.as_slice() {
            [PORTS, key] => Port::parse(key),
            _ => None,
        }
    }

    /// Returns the edit under its new name, if it is of a flag of etcd that kubeadm writes with another name for etcd 3.6.
    pub(super) fn renamed(&self) -> Option<Self> {
        let old = self.flag().filter(|flag| etcd_flags::OF_KUBEADM.contains(flag))?;
        let value = flags::values(self.value.as_ref()?).last()?;
        let (name, value) = Successor::find(old)?.with_value(value);

        let mut renamed = Self { value: Some(vec![value].into()), ..self.clone() };
        name.clone_into(renamed.path.last_mut()?);
        Some(renamed)
    }

    /// Returns whether the value tells where etcd has its data.
    pub fn is_data_directory(&self) -> bool {
        self.component == ETCD
            && (matches!(self.flag(), Some("data-dir" | "wal-dir"))
                || self.path.iter().any(|key| key == "volumes" || key == "volumeMounts"))
    }

    /// Returns whether the value is an address of one etcd member, which another member cannot share.
    pub fn is_member_address(&self) -> bool {
        const FLAGS: [&str; 4] = [
            "advertise-client-urls",
            "initial-advertise-peer-urls",
            "listen-client-urls",
            "listen-peer-urls",
        ];
        let is_everywhere = |urls: &str| urls.contains("//0.0.0.0:") || urls.contains("//[::]:");
        self.component == ETCD
            && self.flag().is_some_and(|flag| FLAGS.contains(&flag))
            && !self.value.iter().flat_map(flags::values).any(is_everywhere)
    }

    /// Returns the name by which users know the value, such as `--audit-log-path` or `resources.requests.cpu`.
    pub fn name(&self) -> String {
        if let Some(flag) = self.flag() {
            return format!("--{flag}");
        }
        let keys = self.in_container().filter(|keys| !keys.is_empty());
        let keys = keys.unwrap_or_else(|| self.keys());
        let keys = keys.strip_prefix(&["spec", "template"]).unwrap_or(&keys);
        keys.strip_prefix(&["spec"]).unwrap_or(keys).join(".")
    }

    /// Returns the name in `drop_edits`, such as `kubelet:maxPods`.
    pub fn id(&self) -> String {
        format!("{}:{}", self.component, self.name())
    }

    /// Describes how a file in a ConfigMap differs from its present text, by the lines that only one of them has.
    pub fn changed_lines(&self, present: &Self) -> Option<String> {
        let is_file = self.component.starts_with("configmap/") && self.path.first()? == "data";
        let [new, old] =
            [self, present].map(|edit| edit.value.as_ref()?.as_str().filter(|_| is_file));
        let (new, old) = new.zip(old)?;

        let only_in = |text: &str, other: &str| {
            let own = text.lines().filter(|line| !other.lines().any(|known| known == *line));
            let shown = own.map(str::trim).map(|line| match line.split_once([':', ' ']) {
                Some((key, _))
                    if line.len() > SHOWN || SECRET.iter().any(|word| key.contains(word)) =>
                {
                    key
                }
                _ => line,
            });
            let shown: Vec<_> = shown.map(|line| format!("'{line}'")).collect();
            if shown.is_empty() { "no such line".to_owned() } else { first_names(&shown, 3) }
        };
        let text = format!("{}: {} (now {})", self.name(), only_in(new, old), only_in(old, new));
        Some(credentials::hide(&text).into_owned())
    }

    /// Returns whether a pattern in `drop_edits` matches it. `COMPONENT:ports` matches each port.
    pub fn matches(&self, pattern: &str) -> bool {
        glob::matches(pattern, &self.id())
            || self.port().is_some()
                && glob::matches(pattern, &format!("{}:{PORTS}", self.component))
    }
}

impl fmt::Display for Edit {
    /// Shows the name and the value, unless that is long or can be a secret.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = self.name();
        let Some(value) = &self.value else { return write!(f, "no {name}") };
        let mounted = value.get("mountPath").and(value["name"].as_str());
        let text = match (self.flag(), value["hostPath"]["path"].as_str().or(mounted)) {
            (Some(_), _) => {
                let words = flags::values(value).map(|value| format!("{name}={value}"));
                words.collect::<Vec<_>>().join(" ")
            }
            (None, Some(volume)) => format!("{name}: {volume}"),
            (None, None) => {
                let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
                let is_private =
                    |key: &&str| self.keys().contains(key) || text.contains(&format!("\"{key}\""));
                let is_hidden = PRIVATE.iter().any(is_private);
                if is_hidden || text.len() > SHOWN { name } else { format!("{name}: {text}") }
            }
        };
        f.write_str(&credentials::hide(&text))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn shown(component: &str, live: &str, written: &str) -> Vec<String> {
        let parse = |text| document::parse(component, text).expect("a document");
        Edit::all(component, &parse(live), &parse(written)).iter().map(Edit::to_string).collect()
    }

    fn pod(container: &str) -> String {
        format!("spec: {{containers: [{{name: kube-apiserver, {container}}}]}}")
    }

    #[test]
    fn order_and_notation_are_not_edits() {
        let live = pod("command: [kube-apiserver, --b, '2'], args: [--a], \
             volumeMounts: [{mountPath: /b, readOnly: false}, {mountPath: /a}], \
             resources: {requests: {cpu: 0.25, memory: 1024Mi}}");
        let written = pod("command: [kube-apiserver, --a=true, --b=2], \
             volumeMounts: [{mountPath: /a}, {mountPath: /b}], \
             resources: {requests: {cpu: 250m, memory: 1Gi}}");
        assert_eq!(shown("kube-apiserver", &live, &written), [""; 0]);
        let live = "syncFrequency: 5m\nmaxPods: 110";
        let written = "maxPods: 110\nsyncFrequency: 5m0s\nfileCheckFrequency: 0s\nmemorySwap: {}";
        assert_eq!(shown(KUBELET, live, written), [""; 0]);
    }

    #[test]
    fn added_changed_and_removed_values_are_edits() {
        let live = pod("command: [kube-apiserver, --a=2, --new=x], resources: {limits: {cpu: 1}}");
        let written = pod("command: [kube-apiserver, --a=1, --old=y], resources: {}");
        let expected = ["--a=2", "--new=x", "no --old", "resources: {\"limits\":{\"cpu\":1}}"];
        assert_eq!(shown("kube-apiserver", &live, &written), expected);
        assert_eq!(shown(KUBELET, "readOnlyPort: 0", "{}"), ["readOnlyPort: 0"]);
    }

    #[test]
    fn stored_list_of_ports_is_read_as_single_ports() {
        let stored = json!([{
            "component": "etcd",
            "path": ["spec", "containers", "etcd", "ports"],
            "value": [{"name": "metrics", "containerPort": 2381, "protocol": "TCP"}],
        }]);

        let edits = Edit::read_all(stored).expect("edits");

        let shown: Vec<_> = edits.iter().map(Edit::to_string).collect();
        assert_eq!(shown, [r#"ports.2381/TCP: {"name":"metrics","containerPort":2381}"#]);
        assert!(edits[0].matches("etcd:ports"));
    }

    #[test]
    fn changed_file_is_shown_as_its_lines() {
        let file = |text: &str| Edit {
            component: "configmap/kube-proxy".to_owned(),
            path: ["data", "kubeconfig.conf"].map(str::to_owned).to_vec(),
            value: Some(json!(format!("kind: Config\n  {text}"))),
        };

        let shown = file("server: new\ntoken: hunter2").changed_lines(&file("server: old"));

        assert_eq!(
            shown.as_deref(),
            Some("data.kubeconfig.conf: 'server: new', 'token' (now 'server: old')")
        );
    }

    #[test]
    fn secrets_are_not_shown() {
        let live = pod("command: [kube-apiserver, '--url=https://me:hunter2@example.com'], \
             env: [{name: TOKEN, value: hunter2}], \
             livenessProbe: {httpGet: {httpHeaders: [{name: Authorization, value: Bearer hunter2}]}}, \
             startupProbe: {exec: {command: [curl, -u, 'me:hunter2']}}");
        let found = shown("kube-apiserver", &live, &pod("command: [kube-apiserver]")).join(" ");
        assert!(found.contains("env.TOKEN") && !found.contains("hunter2"), "{found}");
    }

    #[test]
    fn value_holds_with_defaults_around_it() {
        let documents = Documents::from([(ETCD.to_owned(), json!({"a": {"b": 1, "added": 2}}))]);
        let holds = |value| {
            Edit { component: ETCD.to_owned(), path: vec!["a".to_owned()], value }
                .holds_in(&documents)
        };
        assert!(holds(Some(json!({"b": 1, "omitted": false}))));
        assert!(!holds(Some(json!({"b": 2}))) && !holds(Some(json!({"c": 1}))) && !holds(None));
    }
}
