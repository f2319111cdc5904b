//! The agent's main loop: reads frames, runs requests in threads and writes responses.

use std::collections::{HashMap, HashSet, VecDeque};
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use serde_json::Value as Json;

use super::protocol::{
    CHUNK, Connect, Download, GREETING, Hello, Kind, PATIENCE, Request, Response, Sequence,
    VERSION, data_frame, frame, json_frame, parse, read_frame, split_data, write_frame,
};
use super::relay::Relays;
use super::scratch::{Dirs, Scratch, private_file};
use super::{system_log, task};
use crate::debug_log;
use crate::limits::MAX_DATA;
use crate::module_utils::{Failure, Outcome, Progress, Reply, mounts, tasks};
use crate::modules::Modules;

/// Time limit of a probe. It is longer than the limits of the commands that a probe runs.
const PROBE_SECONDS: u64 = 180;
/// Time after which a request counts as slow.
const SLOW: Duration = Duration::from_secs(20);

/// Serves requests on the process's standard streams and returns the exit code.
pub(super) fn serve_stdio(base: Option<&Path>, modules: Modules) -> i32 {
    // `Stdout` would scan the data for line ends.
    match io::stdout().as_fd().try_clone_to_owned() {
        Ok(output) => serve(io::stdin().lock(), File::from(output), base, modules),
        Err(error) => {
            eprintln!("kup-play agent: cannot open standard output: {error}");
            1
        }
    }
}

/// Serves requests until the controller closes `input`, then terminates all started processes and
/// removes all stored files. The scratch directory is created in `base`.
///
/// Returns the exit code: 0 for an orderly end, 1 if the agent could not work.
fn serve(
    mut input: impl Read,
    output: impl Write + Send + 'static,
    base: Option<&Path>,
    modules: Modules,
) -> i32 {
    // A panic in a module is reported as its result. The default hook would also print it to
    // stderr, which nobody reads.
    std::panic::set_hook(Box::new(|_| {}));
    let scratch = match Scratch::create(base) {
        Ok(scratch) => scratch,
        Err(error) => {
            eprintln!("kup-play agent: cannot create a scratch directory: {error}");
            return 1;
        }
    };
    let agent = Arc::new(Agent {
        output: Mutex::new(Box::new(output)),
        active: Mutex::default(),
        stopped: Mutex::default(),
        last_request: Mutex::new(Instant::now()),
        dirs: Dirs::new(&scratch),
        modules,
    });
    if let Err(error) = agent.greet(scratch.path()) {
        eprintln!("kup-play agent: {error}");
        return 1;
    }
    watch_for_silence(Arc::clone(&agent), scratch.path().to_owned());
    watch_for_hanging_mounts(Arc::clone(&agent));
    let ended = Inbox::new(&agent).read(&mut input);
    tasks::stop_all();
    match ended {
        Ok(()) => 0,
        Err(error) => {
            eprintln!("kup-play agent: {error}");
            1
        }
    }
}

/// State shared by all threads of an agent.
struct Agent {
    output: Mutex<Box<dyn Write + Send>>,
    /// Requests without a response. The thread that removes an ID from this set sends the response.
    active: Mutex<HashSet<u64>>,
    /// Sequences whose remaining requests are not to be started.
    stopped: Mutex<HashSet<u64>>,
    last_request: Mutex<Instant>,
    dirs: Dirs,
    modules: Modules,
}

impl Agent {
    fn greet(&self, scratch: &Path) -> io::Result<()> {
        let system = rustix::system::uname();
        let hello = Hello {
            version: VERSION,
            user: user_name(),
            hostname: system.nodename().to_string_lossy().into_owned(),
            os: system.sysname().to_string_lossy().into_owned(),
            arch: system.machine().to_string_lossy().into_owned(),
            scratch: scratch.to_owned(),
        };
        let mut greeting = format!("{GREETING}\n").into_bytes();
        greeting.extend(json_frame(Kind::Hello, &hello)?);
        write_frame(&mut *lock(&self.output), &greeting)
    }

    /// Sends the response unless the request already has one.
    fn answer(&self, id: u64, reply: Option<Reply>) {
        if self.claim(id) {
            self.respond(id, reply);
        }
    }

    /// Returns whether the caller is the one that responds to a request.
    fn claim(&self, id: u64) -> bool {
        lock(&self.active).remove(&id)
    }

    fn respond(&self, id: u64, reply: Option<Reply>) {
        let frame = json_frame(Kind::Response, &Response { id, reply }).or_else(|_| {
            let limit = MAX_DATA / 1024 / 1024;
            let failure = Failure::new(format!("the result is larger than {limit} MiB"));
            json_frame(Kind::Response, &Response { id, reply: Some(Err(failure)) })
        });
        if let Ok(frame) = frame {
            self.send(&frame);
        }
    }

    /// Sends a frame. A controller that no longer reads closes the agent's input too, where it is
    /// noticed.
    fn send(&self, frame: &[u8]) -> bool {
        write_frame(&mut *lock(&self.output), frame).is_ok()
    }
}

/// Sends each line of the debug log to the controller.
struct DebugLines(Arc<Agent>);

impl Write for DebugLines {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        self.0.send(&frame(Kind::Debug, line)?);
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The reading side of the agent, with the requests whose files are still arriving.
struct Inbox<'a> {
    agent: &'a Arc<Agent>,
    incoming: HashMap<u64, Incoming>,
    /// Threads that run the requests of a sequence one by one.
    sequences: HashMap<u64, Sender<Incoming>>,
    relays: Relays,
}

/// A request that waits for its files.
struct Incoming {
    request: Request,
    /// Directory for its files and temporary data; `None` until it is needed.
    dir: Option<PathBuf>,
    /// Arguments whose files have not arrived yet, the current one first.
    missing: VecDeque<String>,
    file: Option<File>,
}

impl<'a> Inbox<'a> {
    fn new(agent: &'a Arc<Agent>) -> Self {
        Self {
            agent,
            incoming: HashMap::new(),
            sequences: HashMap::new(),
            relays: Relays::default(),
        }
    }

    fn read(&mut self, input: &mut impl Read) -> io::Result<()> {
        while let Some((kind, payload)) = read_frame(input)? {
            *lock(&self.agent.last_request) = Instant::now();
            match kind {
                Kind::Request => self.request(parse(&payload)?),
                Kind::Blob => {
                    let (id, data) = split_data(&payload)?;
                    self.blob(id, data);
                }
                Kind::Cancel => self.cancel(split_data(&payload)?.0),
                Kind::Stop => {
                    lock(&self.agent.stopped).insert(split_data(&payload)?.0);
                }
                Kind::Log => system_log::write(&String::from_utf8_lossy(&payload)),
                Kind::Debug => {
                    let agent = Arc::clone(self.agent);
                    debug_log::start(move || DebugLines(Arc::clone(&agent)));
                }
                Kind::Download => self.download(parse(&payload)?),
                Kind::Connect => self.connect(parse(&payload)?),
                Kind::Stream => {
                    let (id, data) = split_data(&payload)?;
                    self.relays.write(id, data);
                }
                Kind::Ping => drop(self.agent.send(&data_frame(Kind::Pong, 0, &[])?)),
                Kind::Hello | Kind::Response | Kind::Pong | Kind::Chunk | Kind::Progress => {
                    return Err(io::Error::other(format!("unexpected frame {kind:?}")));
                }
            }
        }
        Ok(())
    }

    fn request(&mut self, request: Request) {
        let id = request.id;
        lock(&self.agent.active).insert(id);
        let missing = request.files.iter().cloned().collect();
        self.incoming.insert(id, Incoming { request, dir: None, missing, file: None });
        self.start_when_complete(id);
    }

    /// Stores the next bytes of a request's current file.
    fn blob(&mut self, id: u64, data: &[u8]) {
        // Files of a request that has already failed may still be arriving.
        let Some(incoming) = self.incoming.get_mut(&id) else { return };
        match incoming.store(data, &self.agent.dirs) {
            Ok(()) => self.start_when_complete(id),
            Err(error) => self.refuse(id, format!("cannot store a file on the host: {error}")),
        }
    }

    fn refuse(&mut self, id: u64, why: String) {
        if let Some(Incoming { request, dir, .. }) = self.incoming.remove(&id) {
            // No other request follows the last one.
            if let Some(sequence) = request.sequence.filter(|sequence| sequence.last) {
                self.sequences.remove(&sequence.id);
            }
            if let Some(dir) = dir {
                self.agent.dirs.release(dir);
            }
        }
        self.agent.answer(id, Some(Err(Failure::new(why))));
    }

    fn start_when_complete(&mut self, id: u64) {
        if self.incoming.get(&id).is_none_or(|incoming| !incoming.missing.is_empty()) {
            return;
        }
        let Some(incoming) = self.incoming.remove(&id) else { return };
        let agent = Arc::clone(self.agent);
        let started = match incoming.request.sequence {
            Some(sequence) => self.enqueue(sequence, incoming),
            None => thread::Builder::new().spawn(move || incoming.run(&agent)).map(drop),
        };
        if let Err(error) = started {
            self.refuse(id, format!("cannot start a thread on the host: {error}"));
        }
    }

    /// Passes a request to the thread of its sequence.
    fn enqueue(&mut self, sequence: Sequence, incoming: Incoming) -> io::Result<()> {
        if !self.sequences.contains_key(&sequence.id) {
            let (sender, queue) = channel::<Incoming>();
            let agent = Arc::clone(self.agent);
            thread::Builder::new()
                .spawn(move || queue.into_iter().for_each(|incoming| incoming.run(&agent)))?;
            self.sequences.insert(sequence.id, sender);
        }
        if let Some(sender) = self.sequences.get(&sequence.id) {
            sender.send(incoming).map_err(|_| io::Error::other("its sequence has ended"))?;
        }
        if sequence.last {
            self.sequences.remove(&sequence.id);
        }
        Ok(())
    }

    fn cancel(&mut self, id: u64) {
        let waiting = self.incoming.contains_key(&id);
        if lock(&self.agent.active).contains(&id) && !waiting {
            tasks::stop_task(id);
        }
        self.refuse(id, "the task was stopped".to_owned());
    }

    fn connect(&mut self, connect: Connect) {
        let (agent, id) = (Arc::clone(self.agent), connect.id);
        let send = move |data: &[u8]| {
            data_frame(Kind::Stream, id, data).is_ok_and(|frame| agent.send(&frame))
        };
        self.relays.connect(connect, send);
    }

    fn download(&mut self, download: Download) {
        lock(&self.agent.active).insert(download.id);
        let agent = Arc::clone(self.agent);
        thread::spawn(move || {
            let sent = stream(&agent, &download);
            let reply = match sent {
                Ok(size) => Ok(Outcome::default().with("size", size)),
                Err(error) => Err(Failure::new(format!("{}: {error}", download.path.display()))),
            };
            agent.answer(download.id, Some(reply));
        });
    }
}

impl Incoming {
    /// Runs the request and sends the response. Does nothing if the request was cancelled or its
    /// sequence stopped in the meantime.
    fn run(self, agent: &Arc<Agent>) {
        let Self { request, dir, .. } = self;
        let id = request.id;
        let finished = time_limit(agent, &request);
        let result = match dir.map_or_else(|| agent.dirs.take(), Ok) {
            Ok(dir) => {
                let sequence = request.sequence.map(|sequence| sequence.id);
                let result = tasks::in_task(id, || {
                    let stopped = sequence.is_some_and(|id| lock(&agent.stopped).contains(&id));
                    let wanted = !stopped && lock(&agent.active).contains(&id);
                    wanted.then(|| {
                        task::run(
                            agent.modules,
                            request,
                            dir.clone(),
                            progress(Arc::clone(agent), id),
                        )
                    })
                });
                // Done before the response, so that nothing is left when the controller continues.
                agent.dirs.release(dir);
                result
            }
            Err(error) => {
                let why = format!("cannot create a directory for the task on the host: {error}");
                Some(Err(Failure::new(why)))
            }
        };
        drop(finished);
        agent.answer(id, result);
    }

    /// Returns the name of a request's file: `.source` for the last one, a numbered name for those
    /// before it. Results show the name, so the file's own extension is kept.
    fn file_name(&self) -> String {
        let number = match self.missing.len() {
            0 | 1 => String::new(),
            more => more.to_string(),
        };
        let text = |name| self.request.arguments.get(name).and_then(Json::as_str);
        let own = text("original_basename").or_else(|| text("dest")).map(Path::new);
        let extension = own.and_then(Path::extension).and_then(OsStr::to_str);
        let extension = extension.filter(|e| e.chars().all(|c| c.is_ascii_alphanumeric()));
        format!("{number}.source{}", extension.map(|e| format!(".{e}")).unwrap_or_default())
    }

    fn store(&mut self, data: &[u8], dirs: &Dirs) -> io::Result<()> {
        let Some(name) = self.missing.front() else {
            return Err(io::Error::other("a file that the request does not name"));
        };
        let file_name = self.file_name();
        let dir = match &mut self.dir {
            Some(dir) => dir,
            none => none.insert(dirs.take()?),
        };
        let path = dir.join(file_name);
        let file = match &mut self.file {
            Some(file) => file,
            none => none.insert(private_file(&path)?),
        };
        if data.is_empty() {
            let path = path.to_str().map(str::to_owned).unwrap_or_default();
            self.request.arguments.insert(name.clone(), path.into());
            self.file = None;
            self.missing.pop_front();
            return Ok(());
        }
        file.write_all(data)
    }
}

/// Returns the receiver that sends the messages of a request's module to the controller.
fn progress(agent: Arc<Agent>, id: u64) -> Progress {
    Progress::new(move |message| {
        if let Ok(frame) = data_frame(Kind::Progress, id, message.as_bytes()) {
            agent.send(&frame);
        }
    })
}

/// Sends a file in pieces; stops if the request is cancelled.
fn stream(agent: &Agent, download: &Download) -> io::Result<u64> {
    let mut file = File::open(&download.path)?;
    if file.metadata()?.is_dir() {
        return Err(io::Error::other("is a directory"));
    }
    let mut buffer = vec![0; CHUNK];
    let mut size = 0;
    loop {
        let n = match file.read(&mut buffer) {
            Ok(0) => return Ok(size),
            Ok(n) => n,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            Err(error) => return Err(error),
        };
        let data = buffer.get(..n).unwrap_or_default();
        if !lock(&agent.active).contains(&download.id)
            || !agent.send(&data_frame(Kind::Chunk, download.id, data)?)
        {
            return Err(io::Error::other("stopped"));
        }
        size += n as u64;
    }
}

/// Arms a request's time limit: the task's own, or else the limit for probes.
fn time_limit(agent: &Arc<Agent>, request: &Request) -> Option<Sender<()>> {
    let (agent, id) = (Arc::clone(agent), request.id);
    if let Some(seconds) = request.timeout {
        let late = Failure::timed_out(&request.module, seconds);
        return Some(limit(agent, id, seconds, || late));
    }

    let probe = agent.modules.find(&request.module)?.declaration;
    let late = move || {
        let cause =
            mounts::describe_hanging().map(|cause| format!(": {cause}")).unwrap_or_default();
        Failure::new(format!("{} has no answer after {PROBE_SECONDS} seconds{cause}", probe.name))
    };
    probe.is_probe.then(|| limit(agent, id, PROBE_SECONDS, late))
}

/// Responds to a request when its time limit expires, and terminates its processes. Dropping the
/// returned sender disarms the limit.
fn limit(
    agent: Arc<Agent>,
    id: u64,
    seconds: u64,
    late: impl FnOnce() -> Failure + Send + 'static,
) -> Sender<()> {
    let (finished, wait): (Sender<()>, Receiver<()>) = channel();
    // If no thread can be started, the task has no limit.
    let _ = thread::Builder::new().spawn(move || {
        let is_late =
            wait.recv_timeout(Duration::from_secs(seconds)) == Err(RecvTimeoutError::Timeout);
        // Claimed first, or the task could respond with the end of its terminated command.
        if is_late && agent.claim(id) {
            tasks::stop_task(id);
            agent.respond(id, Some(Err(late())));
        }
    });
    finished
}

/// Tells each slow request once about the mounts that do not answer. Package managers and users' commands can wait for those too.
fn watch_for_hanging_mounts(agent: Arc<Agent>) {
    thread::spawn(move || {
        let mut told = HashSet::new();
        loop {
            let earlier = lock(&agent.active).clone();
            thread::sleep(SLOW);
            let slow = &(&earlier & &*lock(&agent.active)) - &told;
            let Some(cause) = (!slow.is_empty()).then(mounts::describe_hanging).flatten() else {
                continue;
            };

            for id in slow {
                progress(Arc::clone(&agent), id)
                    .report(&format!("{cause}, which can block this task"));
                told.insert(id);
            }
        }
    });
}

/// Exits the agent if the controller falls silent without closing the connection, which happens
/// when its machine or the network fails.
fn watch_for_silence(agent: Arc<Agent>, scratch: PathBuf) {
    thread::spawn(move || {
        loop {
            let silent = lock(&agent.last_request).elapsed();
            match PATIENCE.checked_sub(silent) {
                Some(rest) if !rest.is_zero() => thread::sleep(rest),
                _ => break,
            }
        }
        tasks::stop_all();
        let _ = fs::remove_dir_all(scratch);
        std::process::exit(1);
    });
}

/// Returns the name of the current user. It is read from the passwd file, because a static program
/// cannot use the name services; it is only for display.
fn user_name() -> String {
    let uid = rustix::process::geteuid().as_raw().to_string();
    let passwd = fs::read_to_string("/etc/passwd").unwrap_or_default();
    let entry = passwd.lines().map(|line| line.split(':').collect::<Vec<_>>());
    entry
        .filter(|fields| fields.get(2) == Some(&uid.as_str()))
        .find_map(|fields| fields.first().map(|name| (*name).to_owned()))
        .unwrap_or(uid)
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
