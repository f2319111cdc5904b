//! Signs of progress for programs that stop a job without output, such as CI systems.

use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::thread;
use std::time::{Duration, Instant};

use super::Reporter;
use super::course::{Course, Position};
use super::duration;
use crate::events::Event;
/// Time without an event after which a line is printed.
const INTERVAL: Duration = Duration::from_secs(30);

/// Prints a line to stderr every 30 seconds while a task runs.
pub struct Heartbeat(Arc<Mutex<State>>);

struct State {
    course: Course,
    /// Start of the task.
    started: Instant,
    /// Time of the last output.
    last: Instant,
}

impl Heartbeat {
    /// Starts the thread that prints.
    pub fn start(position: Option<Arc<dyn Position>>) -> Self {
        let now = Instant::now();
        let course = Course::new(position);
        let state = Arc::new(Mutex::new(State { course, started: now, last: now }));
        let shared = Arc::downgrade(&state);
        thread::spawn(move || watch(&shared));
        Self(state)
    }
}

impl Reporter for Heartbeat {
    fn event(&mut self, event: &Event) {
        let mut state = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        state.course.event(event);
        match event {
            Event::TaskStarted { .. } => {
                state.started = Instant::now();
                state.last = state.started;
            }
            Event::HostFinished(_) | Event::ItemFinished(_) => state.last = Instant::now(),
            _ => {}
        }
    }
}

/// Prints the lines until the reporter is dropped.
fn watch(shared: &Weak<Mutex<State>>) {
    let mut pause = INTERVAL;
    loop {
        thread::sleep(pause);
        let Some(state) = shared.upgrade() else { return };
        let mut state = state.lock().unwrap_or_else(PoisonError::into_inner);
        pause = INTERVAL.saturating_sub(state.last.elapsed());
        if pause.is_zero() {
            pause = INTERVAL;
            state.last = Instant::now();
            let course = &state.course;
            if !course.working().is_empty() {
                let passed = duration(state.started.elapsed().as_secs_f64());
                let details = [course.reason(), course.position()].into_iter().flatten();
                let details = details.collect::<Vec<_>>().join("; ");
                let separator = if details.is_empty() { "" } else { ": " };
                eprintln!("{} after {passed}{separator}{details}", course.task());
            }
        }
    }
}
