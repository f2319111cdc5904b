//! The etcd members as a table.

use kup_node::etcd_status::{Etcd, Member};

pub(super) fn table(etcd: &Etcd) -> Vec<String> {
    let width =
        etcd.members.iter().map(|member| member.name.len()).fold("(unnamed)".len(), usize::max);
    let row = |[name, role, version, size, used, state]: [&str; 6]| {
        format!("{name:width$}  {role:8}  {version:7}  {size:>8}  {used:>8}  {state}")
    };
    let mut members: Vec<_> = etcd.members.iter().collect();
    members.sort_by_key(|member| &member.name);
    let rows = members.into_iter().map(|member| {
        let role = match member {
            Member { learner: true, .. } => "learner",
            Member { leader: true, .. } => "leader",
            Member { responds: false, .. } => "unknown",
            _ => "follower",
        };
        let [size, used] =
            [member.database, member.in_use].map(|bytes| match member.version.is_empty() {
                true => "-".to_owned(),
                false => format!("{} MB", bytes >> 20),
            });
        let name = if member.name.is_empty() { "(unnamed)" } else { &member.name };
        let state = if member.healthy {
            "healthy".to_owned()
        } else {
            format!("unhealthy: {}", member.error)
        };
        row([name, role, &member.version, &size, &used, &state])
    });
    let quota = (etcd.quota > 0).then(|| format!("The quota is {} MB.", etcd.quota >> 20));
    std::iter::once(row(["Member", "Role", "Version", "Database", "In use", "State"]))
        .chain(rows)
        .chain(quota)
        .collect()
}
