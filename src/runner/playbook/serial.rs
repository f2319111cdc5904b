//! The batches of a play, set by `serial`.

/// Splits hosts into batches. Each size applies to one batch, and the last one to all remaining
/// hosts. Without sizes, or with a size of 0, the remaining hosts form one batch.
pub fn batches(hosts: &[String], sizes: &[usize]) -> Vec<Vec<String>> {
    let mut rest = hosts;
    let mut batches = Vec::new();
    let mut sizes = sizes.iter();
    let mut size = 0;
    while !rest.is_empty() {
        size = sizes.next().copied().unwrap_or(size);
        let take = if size == 0 { rest.len() } else { size.min(rest.len()) };
        let (batch, after) = rest.split_at(take);
        batches.push(batch.to_vec());
        rest = after;
    }
    batches
}

/// Parses a size: a number of hosts, or a percentage of all hosts (at least one). A negative number
/// is 0.
pub fn size(text: &str, hosts: usize) -> Option<usize> {
    match text.trim().strip_suffix('%') {
        Some(share) => {
            let share: f64 = share.trim().parse().ok()?;
            Some(((share / 100.0 * hosts as f64) as usize).max(1))
        }
        None => text.trim().parse().ok().map(|number: i64| number.max(0) as usize),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sizes_of(hosts: usize, sizes: &[&str]) -> Vec<usize> {
        let names: Vec<_> = (0..hosts).map(|n| format!("w{n}")).collect();
        let sizes: Vec<_> = sizes.iter().filter_map(|text| size(text, hosts)).collect();
        batches(&names, &sizes).iter().map(Vec::len).collect()
    }

    #[test]
    fn last_batch_size_applies_to_remaining_hosts() {
        assert_eq!(sizes_of(10, &["1", "25%"]), [1, 2, 2, 2, 2, 1]);
    }

    #[test]
    fn percentage_is_at_least_one_host() {
        assert_eq!(sizes_of(3, &["10%"]), [1, 1, 1]);
    }

    #[test]
    fn all_hosts_are_one_batch_without_serial() {
        assert_eq!(sizes_of(3, &[]), [3]);
        assert_eq!(sizes_of(3, &["0"]), [3]);
        assert_eq!(sizes_of(3, &["-1"]), [3]);
        assert_eq!(sizes_of(3, &["1", "-1", "1"]), [1, 2]);
    }
}
