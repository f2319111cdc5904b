//! Time profile of a run (`--timing`): by module, by host, and outside of tasks.

use std::cmp::Reverse;
use std::fmt::Write;
use std::time::{Duration, Instant};

use indexmap::IndexMap;

use super::Reporter;
use crate::events::{Event, HostResult};

/// Number of modules listed individually for a host; the others are added up.
const MAX_MODULES: usize = 5;

/// Prints the profile to stderr after the recap, because programs may read stdout.
pub struct TimingReporter {
    started: Instant,
    spans: Vec<Span>,
}

/// Execution of a task on a host, with start and end relative to the start of the run.
struct Span {
    module: String,
    host: String,
    from: Duration,
    to: Duration,
}

impl TimingReporter {
    pub fn start() -> Self {
        Self { started: Instant::now(), spans: Vec::new() }
    }

    fn finished(&mut self, outcome: &HostResult) {
        let to = self.started.elapsed();
        self.spans.push(Span {
            module: outcome.task.module.clone(),
            host: outcome.host.clone(),
            from: to.saturating_sub(outcome.duration),
            to,
        });
    }
}

impl Reporter for TimingReporter {
    fn event(&mut self, event: &Event) {
        match event {
            Event::HostFinished(outcome) => self.finished(outcome),
            Event::Recap { .. } => eprint!("{}", tables(&mut self.spans, self.started.elapsed())),
            _ => {}
        }
    }
}

impl Span {
    fn length(&self) -> Duration {
        self.to.saturating_sub(self.from)
    }
}

fn tables(spans: &mut [Span], whole: Duration) -> String {
    let mut text = String::from("\nTIMING\n");
    // Writing to a String cannot fail, here and below.
    let _ = writeln!(text, "  {:<24} {:>6} {:>10} {:>10}", "module", "tasks", "total", "longest");
    for (module, lengths) in longest_first(spans.iter().map(|span| (&*span.module, span))) {
        let longest = lengths.iter().max().copied().unwrap_or_default();
        let (total, longest) = (format_seconds(lengths.iter().sum()), format_seconds(longest));
        let _ = writeln!(text, "  {module:<24} {:>6} {total:>10} {longest:>10}", lengths.len());
    }
    let _ = writeln!(text, "\n  {:<24} {:>10}  of which", "host", "total");
    for (host, lengths) in longest_first(spans.iter().map(|span| (&*span.host, span))) {
        let total = format_seconds(lengths.iter().sum());
        let host_spans = spans.iter().filter(|span| span.host == host);
        let modules = longest_first(host_spans.map(|span| (&*span.module, span)));
        let _ = writeln!(text, "  {host:<24} {total:>10}  {}", parts(&modules));
    }
    let between = whole.saturating_sub(busy_time(spans));
    let (between, whole) = (format_seconds(between), format_seconds(whole));
    let _ =
        writeln!(text, "\n  no task running on any host: {} of {}", between.trim(), whole.trim());
    text
}

type Lengths<'a> = Vec<(&'a str, Vec<Duration>)>;

/// Groups the durations by name, longest total first.
fn longest_first<'a>(spans: impl Iterator<Item = (&'a str, &'a Span)>) -> Lengths<'a> {
    let mut by_name: IndexMap<&str, Vec<Duration>> = IndexMap::new();
    for (name, span) in spans {
        by_name.entry(name).or_default().push(span.length());
    }
    let mut all: Lengths = by_name.into_iter().collect();
    all.sort_by_key(|(_, lengths)| Reverse(lengths.iter().sum::<Duration>()));
    all
}

fn parts(modules: &Lengths) -> String {
    let total = |lengths: &Vec<Duration>| lengths.iter().sum::<Duration>();
    let (named, others) = modules.split_at(modules.len().min(MAX_MODULES));
    let one = |(module, lengths): &(&str, Vec<Duration>)| {
        format!("{module} {}", format_seconds(total(lengths)).trim())
    };
    let mut parts: Vec<String> = named.iter().map(one).collect();
    if !others.is_empty() {
        let rest = others.iter().map(|(_, lengths)| total(lengths)).sum();
        parts.push(format!("others {}", format_seconds(rest).trim()));
    }
    parts.join(", ")
}

/// Returns the time during which at least one task was running.
fn busy_time(spans: &mut [Span]) -> Duration {
    spans.sort_by_key(|span| span.from);
    let (mut sum, mut until) = (Duration::ZERO, Duration::ZERO);
    for span in spans {
        sum += span.to.saturating_sub(span.from.max(until));
        until = until.max(span.to);
    }
    sum
}

fn format_seconds(duration: Duration) -> String {
    format!("{:.2} s", duration.as_secs_f64())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn span(module: &str, host: &str, from: u64, to: u64) -> Span {
        let (from, to) = (Duration::from_millis(from), Duration::from_millis(to));
        Span { module: module.to_owned(), host: host.to_owned(), from, to }
    }

    #[test]
    fn longest_module_is_listed_first() {
        let mut spans = [
            span("command", "a", 100, 200),
            span("kubeadm", "a", 200, 1200),
            span("kubeadm", "b", 200, 3200),
        ];
        let expected = "
TIMING
  module                    tasks      total    longest
  kubeadm                       2     4.00 s     3.00 s
  command                       1     0.10 s     0.10 s

  host                          total  of which
  b                            3.00 s  kubeadm 3.00 s
  a                            1.10 s  kubeadm 1.00 s, command 0.10 s

  no task running on any host: 0.40 s of 3.50 s
";
        assert_eq!(tables(&mut spans, Duration::from_millis(3500)), expected);
    }

    #[test]
    fn concurrent_tasks_count_once() {
        let mut spans = [span("a", "x", 0, 100), span("a", "y", 50, 80), span("b", "x", 90, 300)];
        assert_eq!(busy_time(&mut spans), Duration::from_millis(300));
    }

    #[test]
    fn short_modules_are_added_up_as_others() {
        let modules = ["a", "b", "c", "d", "e", "f", "g"];
        let lengths: Lengths =
            modules.iter().map(|name| (*name, vec![Duration::from_secs(1)])).collect();
        assert!(parts(&lengths).ends_with("e 1.00 s, others 2.00 s"));
    }
}
