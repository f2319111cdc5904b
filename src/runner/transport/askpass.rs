//! Passwords for ssh. To ask for a password, ssh runs the program named by `SSH_ASKPASS`. That is
//! this program under another name, which fetches the password through a socket next to it. Both
//! are in a directory that other users cannot access, so the password never appears in an argument,
//! an environment variable or a file.

use std::ffi::OsString;
use std::io::{self, Read, Write};
use std::net::Shutdown;
use std::os::unix::fs::symlink;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{UnixListener, UnixStream as Caller};

use crate::secret::Secret;

/// Name under which this program is run by ssh.
const PROGRAM: &str = "kup-play-askpass";
/// Name of the socket, in the same directory.
const SOCKET: &str = "askpass";
/// Text that identifies a password prompt, without the first letter, which may be upper or lower
/// case. Other prompts of ssh (a passphrase, the confirmation of a host key) are not answered.
const PASSWORD_PROMPT: &str = "assword";
/// Maximum length of a prompt in bytes.
const MAX_PROMPT: u64 = 4096;
/// Time limit for the helper to send its prompt.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Provides a password to one ssh process, once.
#[derive(Debug)]
pub struct Askpass {
    program: PathBuf,
    listener: UnixListener,
    prompts: Arc<Mutex<Prompts>>,
}

/// Prompts that were received.
#[derive(Clone, Debug, Default)]
pub struct Prompts {
    /// True if the password has been provided.
    pub given: bool,
    /// A prompt that was not answered.
    pub refused: Option<String>,
}

impl Askpass {
    /// Creates the helper in `directory`, which must be private; `executable` is the path of this
    /// program.
    pub fn new(directory: &Path, executable: &Path) -> io::Result<Self> {
        let program = directory.join(PROGRAM);
        symlink(executable, &program)?;
        let listener = UnixListener::bind(directory.join(SOCKET))?;
        Ok(Self { program, listener, prompts: Arc::default() })
    }

    /// Returns the path for `SSH_ASKPASS`.
    pub fn program(&self) -> &Path {
        &self.program
    }

    pub fn prompts(&self) -> Prompts {
        lock(&self.prompts).clone()
    }

    /// Answers the ssh process with this id, as long as the future is polled.
    pub async fn answer(&self, ssh: Option<u32>, password: &Secret) {
        while let Ok((caller, _)) = self.listener.accept().await {
            let Ok(Ok((mut caller, question))) =
                tokio::time::timeout(TIMEOUT, read_prompt(caller)).await
            else {
                continue;
            };
            let answered = {
                let mut prompts = lock(&self.prompts);
                // The ssh process for a jump host is a child process and prompts in the same way,
                // but it must not receive the password of the target host.
                let right = question.contains(PASSWORD_PROMPT)
                    && ssh.is_some()
                    && caller_parent(&caller) == ssh;
                let answered = right && !prompts.given;
                if answered {
                    prompts.given = true;
                } else if !right {
                    prompts.refused = Some(question);
                }
                answered
            };
            if answered {
                let _ = caller.write_all(password.expose().as_bytes()).await;
                let _ = caller.shutdown().await;
            }
        }
    }
}

async fn read_prompt(mut caller: Caller) -> io::Result<(Caller, String)> {
    let mut question = Vec::new();
    (&mut caller).take(MAX_PROMPT).read_to_end(&mut question).await?;
    Ok((caller, String::from_utf8_lossy(&question).trim().to_owned()))
}

/// Returns the parent process of the helper at the other end of the socket.
fn caller_parent(caller: &Caller) -> Option<u32> {
    let helper = caller.peer_cred().ok()?.pid()?;
    kup_host::system::parent(helper.try_into().ok()?)
}

/// Runs the helper if this program was started by ssh to ask for a password.
pub fn main(arguments: &[OsString]) -> Option<ExitCode> {
    let program = Path::new(arguments.first()?);
    if program.file_name()? != PROGRAM {
        return None;
    }
    let question = arguments.get(1).map(|words| words.to_string_lossy()).unwrap_or_default();
    let answer = ask(&program.with_file_name(SOCKET), &question);
    // ssh accepts an empty answer as a password, so a missing answer must set the exit code.
    let is_written = answer.filter(|answer| !answer.is_empty()).is_some_and(|answer| {
        let mut stdout = io::stdout().lock();
        stdout.write_all(&answer).and_then(|()| stdout.write_all(b"\n")).is_ok()
    });
    Some(if is_written { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn ask(socket: &Path, question: &str) -> Option<Vec<u8>> {
    let mut stream = UnixStream::connect(socket).ok()?;
    stream.write_all(question.as_bytes()).ok()?;
    stream.shutdown(Shutdown::Write).ok()?;
    let mut answer = Vec::new();
    stream.take(MAX_PROMPT).read_to_end(&mut answer).ok()?;
    Some(answer)
}

fn lock(prompts: &Mutex<Prompts>) -> MutexGuard<'_, Prompts> {
    prompts.lock().unwrap_or_else(PoisonError::into_inner)
}
