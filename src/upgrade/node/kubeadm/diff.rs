//! `kubeadm upgrade diff`: shows how the manifests of static pods would change.

use super::Kubeadm;
use super::results::{Compared, Printed};
use kup_host::module_utils::{Context, Failure, Outcome};

impl Kubeadm {
    pub(crate) fn diff(&self, context: &Context) -> Result<Outcome, Failure> {
        let mut words = ["upgrade", "diff"].map(str::to_owned).to_vec();
        words.push(format!("v{}", self.target()?));
        words.push(format!("--kubeconfig={}", self.kubeconfig));
        let output = self.must(self.process(context, &words), "upgrade diff")?;
        let (text, files) = parse(&output.stdout);
        Ok(Outcome::from_output(&Compared { diff_text: text, files })
            .with_output(&Printed { stdout: &output.stdout }))
    }
}

/// Returns the unified diff without kubeadm's own lines, and the files that it changes.
fn parse(stdout: &str) -> (String, Vec<String>) {
    let lines: Vec<_> = stdout.lines().filter(|line| !line.starts_with("[upgrade/")).collect();
    let files = lines
        .iter()
        .filter_map(|line| line.strip_prefix("--- "))
        .map(|path| path.split('\t').next().unwrap_or(path).to_owned())
        .collect();
    (lines.join("\n"), files)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parse_returns_the_changed_manifests() {
        let (text, files) = parse(include_str!("../../../../tests/data/kubeadm/1.21.2-diff.txt"));
        assert!(text.starts_with("--- /etc/kubernetes/manifests/kube-apiserver.yaml\n+++ "));
        assert_eq!(files.len(), 3);
        assert_eq!(files[2], "/etc/kubernetes/manifests/kube-scheduler.yaml");
    }
}
