//! Derives the last outage of the API from the ages of the API servers, which a resumed run can read too.

use std::time::Duration;

use kup_node::node_probe::ApiServer;

/// API servers that have started within this time of each other were all down together.
const TOGETHER: Duration = Duration::from_secs(20);

/// Returns the time since the last restart that may have taken the cluster's endpoint down. `run_age` is the age of this process.
pub(super) fn age(servers: &[ApiServer], run_age: Duration) -> Option<Duration> {
    let has_direct_endpoint = servers.iter().any(|server| server.is_endpoint);
    let serving = servers.iter().filter(|server| server.is_endpoint || !has_direct_endpoint);
    let ages = serving.map(|server| server.age);
    let (youngest, oldest) = ages.clone().min().zip(ages.max())?;
    let of_all = (oldest.saturating_sub(youngest) <= TOGETHER).then_some(youngest);

    // This process has not measured the endpoint during an earlier restart.
    let unmeasured = servers.iter().map(|server| server.age).filter(|age| *age > run_age);
    of_all.into_iter().chain(unmeasured).min()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the age of the outage in a run of 500 seconds. The first `direct` servers are the endpoint themselves.
    fn outage(seconds: &[u64], direct: usize) -> Option<u64> {
        let server = |(position, seconds): (usize, &u64)| ApiServer {
            age: Duration::from_secs(*seconds),
            is_endpoint: position < direct,
        };
        let servers: Vec<_> = seconds.iter().enumerate().map(server).collect();
        age(&servers, Duration::from_secs(500)).map(|age| age.as_secs())
    }

    #[test]
    fn restart_is_an_outage_when_no_other_server_serves_the_endpoint() {
        assert_eq!(outage(&[30], 0), Some(30), "the only server");
        assert_eq!(outage(&[40, 30, 35], 0), Some(30), "a restore");
        assert_eq!(outage(&[200, 100, 30], 1), Some(200), "the endpoint is the first server");
    }

    #[test]
    fn rolling_restart_is_not_an_outage_unless_it_precedes_the_run() {
        assert_eq!(outage(&[200, 100, 30], 0), None);
        assert_eq!(outage(&[200, 100, 30], 3), None, "each node uses its own server");
        assert_eq!(outage(&[9000, 510, 30], 0), Some(510));
        assert_eq!(outage(&[], 0), None);
    }
}
