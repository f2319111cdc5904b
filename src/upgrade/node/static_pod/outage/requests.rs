//! Tells whether a stopping API server has only watches left.
//!
//! Its stack traces show that, but it accepts no new request by then. So the request for them is sent in advance, except for its body,
//! which the server reads before it takes the traces. It neither times out such a request, nor counts it among those to answer.

use std::io::{self, PipeWriter, Write};
use std::thread::{self, JoinHandle};

use super::admin::{self, Admin};
use kup_host::module_utils::http::Payload;

const FORM: &str = "debug=1";
/// The function in which a server waits for its connections, when its port is closed.
const STOPPING: &str = "net/http.(*Server).Shutdown";
/// The innermost function of each request with a time limit. A watch has it further out.
const REQUEST: &str = "(*timeoutHandler).ServeHTTP";
/// Parts of the names of functions that do other work than a watch.
const WORK: [&str; 4] = [
    // The server's own wait for its requests.
    "SafeWaitGroup).Wait",
    // kubectl exec, attach, port-forward and proxy.
    "handlers.ConnectResource",
    // kubectl logs.
    "responsewriters.StreamObject",
    // The last events of an audit log.
    "Backend).Shutdown",
];

/// One look at the requests of an API server, which is prepared while its port is open.
pub(super) struct Look {
    body: Body,
    traces: JoinHandle<Option<String>>,
}

/// The body of the request, which is sent when this is dropped.
struct Body(PipeWriter);

impl Drop for Body {
    fn drop(&mut self) {
        // The request can have failed already.
        let _ = self.0.write_all(FORM.as_bytes());
    }
}

impl Look {
    pub(super) fn prepare(admin: Admin) -> Option<Self> {
        let (reader, writer) = io::pipe().ok()?;
        let traces = thread::spawn(move || {
            let length = FORM.len().to_string();
            let headers = [
                ("Content-Type", "application/x-www-form-urlencoded"),
                ("Content-Length", &length),
            ];
            let body = Payload::File(admin::path_of(&reader));
            admin.fetch("POST", "/debug/pprof/goroutine", &headers, Some(body))
        });
        Some(Self { body: Body(writer), traces })
    }

    /// Returns false if the server has other work, or refuses the request, as with `--profiling=false`.
    pub(super) fn finds_only_watches(self) -> bool {
        drop(self.body);
        self.traces.join().ok().flatten().is_some_and(|traces| has_only_watches(&traces))
    }
}

/// `traces` has a paragraph for each stack: its count, and then its functions from the innermost one.
fn has_only_watches(traces: &str) -> bool {
    let mut innermost =
        traces.split("\n\n").filter_map(|stack| stack.lines().find(|line| line.starts_with('#')));
    traces.contains(STOPPING)
        && !innermost.any(|function| function.contains(REQUEST))
        && !WORK.iter().any(|function| traces.contains(function))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stack(functions: &[&str]) -> String {
        let lines = functions.iter().map(|name| format!("#\t0x4a\t{name}+0x2f\tfile.go:7\n"));
        format!("1 @ 0x47 0x4a\n{}\n", lines.collect::<String>())
    }

    #[test]
    fn only_a_stopping_server_without_other_work_may_be_killed() {
        let limited = "k8s.io/apiserver/pkg/server/filters.(*timeoutHandler).ServeHTTP";
        let watch =
            stack(&["k8s.io/apiserver/pkg/endpoints/handlers.(*WatchServer).HandleHTTP", limited]);
        let idle = watch.clone() + &stack(&["net/http.(*Server).Shutdown"]);
        assert!(has_only_watches(&idle));
        assert!(!has_only_watches(&watch) && !has_only_watches("404 page not found"));

        for work in [
            &[limited][..],
            &[
                "sync.(*WaitGroup).Wait",
                "k8s.io/apimachinery/pkg/util/waitgroup.(*SafeWaitGroup).Wait",
            ],
            &["io.Copy", "k8s.io/apiserver/pkg/endpoints/handlers.ConnectResource.func1"],
            &["io.Copy", "k8s.io/apiserver/pkg/endpoints/handlers/responsewriters.StreamObject"],
            &["k8s.io/apiserver/plugin/pkg/audit/buffered.(*bufferedBackend).Shutdown"],
        ] {
            assert!(!has_only_watches(&(idle.clone() + &stack(work))), "{work:?}");
        }
    }
}
