//! Requests to an application, as its users send them.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// Time between two requests.
const INTERVAL: Duration = Duration::from_millis(50);
const TIMEOUT: Duration = Duration::from_secs(2);

/// Sends 20 requests per second until it ends.
pub(crate) struct Requests {
    is_over: Arc<AtomicBool>,
    thread: JoinHandle<Counts>,
}

#[derive(Debug, Default)]
struct Counts {
    sent: usize,
    errors: Vec<String>,
}

impl Requests {
    /// Waits for the first answer, then sends the requests to the address that the function returns for each of
    /// them.
    pub(crate) fn start(address: impl Fn() -> SocketAddr + Send + 'static) -> Self {
        let is_up = (0..600).any(|_| {
            std::thread::sleep(INTERVAL);
            get(address()).is_ok()
        });
        assert!(is_up, "no answer from {}", address());
        let is_over = Arc::new(AtomicBool::new(false));
        let ends = is_over.clone();
        let thread = std::thread::spawn(move || {
            let mut counts = Counts::default();
            while !ends.load(Ordering::Relaxed) {
                let began = Instant::now();
                let address = address();
                counts.sent += 1;
                if let Err(error) = get(address) {
                    counts.errors.push(format!("{} {address}: {error}", jiff::Timestamp::now()));
                }
                std::thread::sleep(INTERVAL.saturating_sub(began.elapsed()));
            }
            counts
        });
        Self { is_over, thread }
    }

    /// Ends the requests, none of which may have failed.
    #[track_caller]
    pub(crate) fn assert_unnoticed(self) {
        self.is_over.store(true, Ordering::Relaxed);
        let counts = self.thread.join().expect("the requests panicked");
        print_for_record(counts.sent, counts.errors.len());
        assert!(counts.sent > 100 && counts.errors.is_empty(), "{counts:?}");
    }
}

/// Prints the line from which `tests/scenarios` counts the requests.
pub(super) fn print_for_record(sent: usize, failed: usize) {
    println!("requests: {failed} of {sent} failed");
}

fn get(address: SocketAddr) -> std::io::Result<()> {
    let mut stream = TcpStream::connect_timeout(&address, TIMEOUT)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    stream.write_all(b"GET / HTTP/1.0\r\n\r\n")?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer)?;
    match answer.contains(" 200 ") {
        true => Ok(()),
        false => Err(std::io::Error::other(format!("unexpected answer {answer:?}"))),
    }
}
