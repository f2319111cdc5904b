//! Random edits to everything that kubeadm writes are kept or refused, never lost.
//!
//! The judge is the next version of kubeadm, with the configuration and the patches that `keep_edits` has left. The
//! kubelets are stopped, so that the edits need not work. PROPTEST_CASES is the number of combinations.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::time::Duration;

use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};
use serde_json::{Value as Json, json};

use crate::harness::Lab;
use crate::harness::furniture::{TRAITS, furnished};
use crate::support::versions::{minor, new, package};

const KUBELET: &str = "kubelet";
const PODS: [&str; 4] = ["etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler"];
const ADDONS: [&str; 2] = ["deployment/coredns", "daemonset/kube-proxy"];
const KUBECTL: &str = "kubectl --kubeconfig /etc/kubernetes/admin.conf -n kube-system";

/// A place in a document. `POD` and `CONTAINER` at the beginning of a pointer stand for these parts.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Place {
    Flag(&'static str),
    /// The entry of a list with this name.
    Entry(&'static str, String),
    Field(&'static str),
}

#[derive(Clone, Debug)]
struct Edit {
    component: &'static str,
    /// Values by place; null removes one.
    values: Vec<(Place, Json)>,
    /// Index of the only host that gets it.
    host: Option<usize>,
}

fn flags() -> impl Strategy<Value = (&'static str, Vec<(Place, Json)>)> {
    let flags = select(vec![
        ("etcd", "quota-backend-bytes", vec!["4294967296", "1"]),
        ("etcd", "listen-metrics-urls", vec!["http://0.0.0.0:2381"]),
        ("etcd", "client-cert-auth", vec!["false"]),
        (
            "kube-apiserver",
            "enable-admission-plugins",
            vec!["NodeRestriction,PodSecurity", "AlwaysPullImages"],
        ),
        ("kube-apiserver", "authorization-mode", vec!["Node,RBAC,Webhook", "Webhook,Node,RBAC"]),
        ("kube-apiserver", "oidc-groups-prefix", vec!["oidc: ", "yes", "007", "a=b,c"]),
        ("kube-apiserver", "allow-privileged", vec!["false"]),
        ("kube-controller-manager", "bind-address", vec!["0.0.0.0"]),
        ("kube-controller-manager", "terminated-pod-gc-threshold", vec!["10"]),
        ("kube-scheduler", "leader-elect", vec!["false"]),
        ("kube-scheduler", "v", vec!["2", "4"]),
    ]);
    flags.prop_flat_map(|(component, name, values)| {
        let value = prop::option::weighted(0.9, select(values));
        value.prop_map(move |value| (component, vec![(Place::Flag(name), json!(value))]))
    })
}

fn pod_values() -> impl Strategy<Value = Vec<(Place, Json)>> {
    let field = |pointer, values: Vec<Json>| {
        select(values).prop_map(move |it| vec![(Place::Field(pointer), it)])
    };
    let volume = ("[a-c]", any::<bool>(), any::<bool>()).prop_map(|(name, is_of_host, has_sub_path)| {
        let name = format!("volume-{name}");
        let volume = match is_of_host {
            true => json!({"name": name, "hostPath": {"path": format!("/srv/{name}"), "type": "Directory"}}),
            false => json!({"name": name, "emptyDir": {"medium": "Memory"}}),
        };
        let mut mount = json!({"name": name, "mountPath": format!("/{name}"), "readOnly": true});
        if has_sub_path {
            mount["subPath"] = json!("part");
        }
        vec![(Place::Entry("POD/volumes", name.clone()), volume), (Place::Entry("CONTAINER/volumeMounts", name), mount)]
    });
    let variable = ("[A-C]", "[a-z0-9:# ]{1,6}").prop_map(|(name, value)| {
        vec![(Place::Entry("CONTAINER/env", name.clone()), json!({"name": name, "value": value}))]
    });
    prop_oneof![
        3 => volume,
        2 => variable,
        2 => field("CONTAINER/resources/requests/cpu", vec![json!("350m"), json!("2")]),
        2 => field("CONTAINER/resources/limits/memory", vec![json!("1Gi"), json!("333Mi")]),
        1 => field("CONTAINER/livenessProbe/failureThreshold", vec![json!(20)]),
        1 => field("CONTAINER/startupProbe", vec![Json::Null]),
        1 => field("POD/tolerations", vec![json!([{"key": "edited", "operator": "Exists"}, {"operator": "Exists"}])]),
        1 => field("POD/priorityClassName", vec![json!("edited"), Json::Null]),
        1 => field("/metadata/labels/team", vec![json!("no"), json!("1")]),
    ]
}

fn kubelet_values() -> impl Strategy<Value = Vec<(Place, Json)>> {
    let fields = select(vec![
        ("/maxPods", vec![json!(99), json!(250)]),
        ("/readOnlyPort", vec![json!(0), json!(10255)]),
        ("/serializeImagePulls", vec![json!(false)]),
        ("/systemReserved", vec![json!({"cpu": "100m"}), json!({"memory": "1Gi"})]),
        ("/featureGates/KubeletTracing", vec![json!(false), json!(true)]),
        ("/evictionHard/nodefs.available", vec![json!("7%"), Json::Null]),
        ("/syncFrequency", vec![json!("2m0s"), Json::Null]),
        ("/clusterDNS", vec![json!(["169.254.20.10"])]),
        ("/rotateCertificates", vec![json!(false), Json::Null]),
        ("/resolvConf", vec![json!("")]),
    ]);
    fields.prop_flat_map(|(pointer, values)| {
        select(values).prop_map(move |it| vec![(Place::Field(pointer), it)])
    })
}

fn edit(hosts: usize) -> impl Strategy<Value = Edit> {
    let values = prop_oneof![
        4 => flags(),
        4 => (select(&PODS[..]), pod_values()),
        2 => (select(&ADDONS[..]), pod_values()).prop_filter("kube-proxy has no probe", |(component, values)| {
            *component == ADDONS[0] || values[0].0.name() != "failureThreshold"
        }),
        4 => (Just(KUBELET), kubelet_values()),
    ];
    (values, prop::option::of(0..hosts)).prop_map(|((component, values), host)| Edit {
        component,
        values,
        host,
    })
}

fn pointer(document: &Json, pointer: &str) -> String {
    let pod =
        if document["spec"].get("template").is_some() { "/spec/template/spec" } else { "/spec" };
    pointer.replace("CONTAINER", "POD/containers/0").replace("POD", pod)
}

/// Returns the value at a pointer, which is created if it is missing.
fn entry<'a>(document: &'a mut Json, path: &str) -> &'a mut Json {
    let path = pointer(document, path);
    path.split('/').skip(1).fold(document, |value, key| match key.parse::<usize>() {
        Ok(index) => &mut value[index],
        Err(_) => &mut value[key],
    })
}

impl Place {
    fn set(&self, document: &mut Json, value: &Json) {
        let mut replace = |list: &str, is_old: &dyn Fn(&Json) -> bool, new: Json| {
            let list = entry(document, list);
            let others = list.as_array().into_iter().flatten().filter(|it| !is_old(it)).cloned();
            *list = others.chain(Some(new).filter(|_| !value.is_null())).collect();
        };
        match self {
            Self::Flag(name) => {
                let prefix = format!("--{name}=");
                let word = json!(format!("{prefix}{}", value.as_str().unwrap_or_default()));
                replace(
                    "CONTAINER/command",
                    &|it| it.as_str().is_some_and(|it| it.starts_with(&prefix)),
                    word,
                );
            }
            Self::Entry(list, name) => replace(list, &|it| it["name"] == *name, value.clone()),
            Self::Field(path) => *entry(document, path) = value.clone(),
        }
    }

    /// Returns the value as the component understands it.
    fn get(&self, document: &Json) -> Json {
        let at =
            |path: &str| document.pointer(&pointer(document, path)).cloned().unwrap_or_default();
        let list = |path: &str| at(path).as_array().cloned().unwrap_or_default();
        match self {
            Self::Flag(name) => {
                let (command, prefix) = (list("CONTAINER/command"), format!("--{name}="));
                let values: Vec<_> =
                    command.iter().filter_map(|it| it.as_str()?.strip_prefix(&prefix)).collect();
                match *name {
                    "enable-admission-plugins" | "authorization-mode" if !values.is_empty() => {
                        json!(values.join(","))
                    }
                    _ => json!(values.last()),
                }
            }
            Self::Entry(path, name) => {
                list(path).into_iter().find(|it| it["name"] == *name).unwrap_or_default()
            }
            // kubeadm writes this for a duration that is not set.
            Self::Field(path) => Some(at(path)).filter(|value| value != "0s").unwrap_or_default(),
        }
    }

    /// Returns the word with which a refusal names it.
    fn name(&self) -> &str {
        match self {
            Self::Flag(name) => name,
            Self::Entry(_, name) => name,
            Self::Field(path) => path.rsplit('/').next().unwrap_or_default(),
        }
    }
}

/// Documents by host and component. The add-ons belong to cp1.
type Documents = BTreeMap<(String, &'static str), Json>;

fn file(component: &str) -> String {
    match component {
        KUBELET => "/var/lib/kubelet/config.yaml".to_owned(),
        _ => format!("/etc/kubernetes/manifests/{component}.yaml"),
    }
}

fn components(host: &str) -> Vec<&'static str> {
    let pods = PODS.into_iter().filter(|_| host.starts_with("cp"));
    pods.chain([KUBELET]).chain(ADDONS.into_iter().filter(|_| host == "cp1")).collect()
}

/// Reads the add-ons, and the files below a directory.
fn read(lab: &Lab, hosts: &[String], root: &str) -> Documents {
    let mut documents = Documents::new();
    for host in hosts {
        let print = |component: &&str| match ADDONS.contains(component) {
            true => format!(
                "{KUBECTL} get {component} -o yaml | grep -v '^  resourceVersion:'; echo =====;"
            ),
            false => format!("cat {root}{}; echo =====;", file(component)),
        };
        let texts = lab.ssh(host, &components(host).iter().map(print).collect::<String>());
        for (component, text) in components(host).into_iter().zip(texts.split("=====")) {
            documents
                .insert((host.clone(), component), serde_yaml::from_str(text).expect("a document"));
        }
    }
    documents
}

fn write(lab: &Lab, hosts: &[String], documents: &Documents) {
    for host in hosts {
        let commands = components(host).into_iter().map(|component| {
            let command = match ADDONS.contains(&component) {
                // With the target's kubeadm installed, as here, only add-ons with a field of another manager are
                // compared. A removal leaves none, but this annotation does.
                true => format!("{KUBECTL} replace --save-config -f -"),
                false => format!("cat >{}", file(component)),
            };
            format!("{command} <<'END'\n{}\nEND\n", documents[&(host.clone(), component)])
        });
        let clean = "set -e; rm -rf /var/lib/kup-play/edits /etc/kubernetes/patches/*~kup-play*\n";
        lab.ssh(host, &[clean.to_owned()].into_iter().chain(commands).collect::<String>());
    }
}

/// Lets the next kubeadm write the files below /root/next, and the installed one replace the add-ons.
fn run_kubeadm(lab: &Lab, hosts: &[String]) {
    let get = |map: &str, key: &str| {
        lab.kubectl(&[
            "-n",
            "kube-system",
            "get",
            "configmap",
            map,
            "-o",
            &format!("jsonpath={{.data.{key}}}"),
        ])
    };
    let (cluster, kubelet) =
        (get("kubeadm-config", "ClusterConfiguration"), get("kubelet-config", "kubelet"));
    for host in hosts {
        let addons =
            if host == "cp1" { "kubeadm init phase addon all --config next/config" } else { "" };
        let script = format!(
            "set -e; cd /root; rm -rf next; mkdir -p next/etc/kubernetes /etc/kubernetes/patches
cp -r /etc/kubernetes/patches next/etc/kubernetes
cat >next/config <<END
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {{advertiseAddress: $(getent hosts {host} | cut -d' ' -f1)}}
nodeRegistration: {{name: {host}, criSocket: 'unix:///run/containerd/containerd.sock'}}
patches: {{directory: /etc/kubernetes/patches}}
END
cat >>next/config <<'END'
---
{cluster}
---
{kubelet}
END
for phase in 'control-plane all' 'etcd local' kubelet-start; do
    package/usr/bin/kubeadm init phase $phase --config /config --rootfs /root/next
done
{addons}"
        );
        lab.ssh(host, &script);
    }
}

#[test]
fn edits_of_three_furnished_control_plane_nodes_are_kept_or_refused() {
    check(&furnished(3, &format!("{TRAITS},containerd-2")), 5);
}

/// Tries this number of random combinations of edits. The cluster is of no use afterwards.
fn check(lab: &Lab, cases: u32) {
    let cases =
        std::env::var("PROPTEST_CASES").map_or(cases, |text| text.parse().expect("a number"));
    let seed: [u8; 32] = rand::random();
    let (hosts, version) = (lab.hosts(), lab.versions().remove(0));
    let repositories = "$(grep -o 'http.*stable:' /etc/apt/sources.list.d/kubernetes.list)";
    let address =
        format!("{repositories}/{}/deb/kubeadm_{}_amd64.deb", minor(new()), package(new()));
    lab.on_all_hosts(&format!(
        "systemctl stop kubelet && /usr/lib/apt/apt-helper download-file {address} /tmp/kubeadm.deb && \
         dpkg-deb --extract /tmp/kubeadm.deb /root/package"
    ));
    let original = read(lab, &hosts, "");
    let maps = format!("{KUBECTL} get configmap kubeadm-config kubelet-config -o yaml");
    lab.ssh("cp1", &format!("{maps} | grep -v resourceVersion: >/root/maps.yaml"));
    let user = Lab::user();
    // edits.yml would skip the module, because the cluster has this version already.
    let keep = |dropped: &[&str]| {
        let arguments = json!({"version": version, "drop": dropped});
        lab.play(&user.args("run all -m keep_edits -a").arg(arguments.to_string()))
    };
    // With nothing to upgrade, it only completes the last run of kubeadm.
    let complete = lab
        .play(&user.args("run cp1 -m kubeadm -a").arg(format!("command=node version={version}")));

    let config =
        Config { cases, max_shrink_iters: 0, failure_persistence: None, ..Config::default() };
    let mut runner =
        TestRunner::new_with_rng(config, TestRng::from_seed(RngAlgorithm::ChaCha, &seed));
    let made = Cell::new(0);
    let kept = Cell::new(0);
    let result = runner.run(&prop::collection::vec(edit(hosts.len()), 4..16), |edits| {
        let (mut documents, mut expected) = (original.clone(), BTreeMap::new());
        for ((host, component), document) in &mut documents {
            let is_here = |edit: &&Edit| {
                edit.component == *component
                    && (ADDONS.contains(component) || edit.host.is_none_or(|n| hosts[n] == *host))
            };
            for (place, value) in edits.iter().filter(is_here).flat_map(|edit| &edit.values) {
                place.set(document, value);
                expected.insert((host.clone(), *component, place), value);
            }
        }
        lab.ssh("cp1", &format!("{KUBECTL} replace --field-manager=kubeadm -f /root/maps.yaml"));
        // The API has its times in seconds.
        std::thread::sleep(Duration::from_secs(1));
        write(lab, &hosts, &documents);

        let output = keep(&[]).start().end();
        let text = output.unwrapped();
        let refused =
            text.split("drop_edits: ['").skip(1).filter_map(|rest| rest.split('\'').next());
        let refused: Vec<_> = refused.collect();
        prop_assert_eq!(output.is_success(), refused.is_empty(), "{}", output);
        if !refused.is_empty() {
            keep(&refused).run();
        }
        run_kubeadm(lab, &hosts);
        complete.run();
        let written = read(lab, &hosts, "/root/next");
        let total = expected.len();
        expected.retain(|(_, component, place), _| {
            !refused.iter().any(|id| id.starts_with(component) && id.ends_with(place.name()))
        });
        println!("{} of {total} edits are kept; refused: {refused:?}", expected.len());
        made.set(made.get() + total);
        kept.set(kept.get() + expected.len());
        for ((host, component, place), value) in expected {
            let found = place.get(&written[&(host.clone(), component)]);
            prop_assert_eq!(&found, value, "{} on {} has lost {:?}", component, host, place);
        }
        Ok(())
    });
    assert!(result.is_ok(), "with the seed {seed:?}: {result:?}");
    assert!(4 * kept.get() >= 3 * made.get(), "only {kept:?} of {made:?} edits are kept");
}
