//! The agent's executable as it is sent to hosts. `make build` attaches it to the end of the program.
//! `cargo install` compiles it in, and so does `make dist`, with one agent for each architecture. Other
//! builds have none: the program itself is the agent.

use std::env::consts::{ARCH, OS};
use std::fs::{self, File};
use std::io::{self, Cursor, Read, Seek, SeekFrom, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError, Weak};

use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use sha2::{Digest, Sha256};

/// Agent that is compiled into the program, in the format of an attachment.
static COMPILED: std::sync::OnceLock<&[u8]> = std::sync::OnceLock::new();

/// Sets the agent that is compiled into the program.
pub fn set_compiled_agent(attachment: &'static [u8]) {
    COMPILED.get_or_init(|| attachment);
}

fn compiled_agent() -> Cursor<&'static [u8]> {
    Cursor::new(COMPILED.get().copied().unwrap_or_default())
}

/// Beginning of the line after an attached agent, which is compressed with gzip. The line has the format
/// `KUP-PLAY-AGENT SHA256 SIZE PACKED`, with twelve digits for each size. It is written by
/// `src/runner/transport/attach-agent.sh`. Attachments follow each other.
const MARK: &str = "KUP-PLAY-AGENT ";
const LINE: usize = 15 + 64 + 1 + 12 + 1 + 12 + 1;

/// An agent executable with its properties.
#[derive(Clone, Debug)]
pub(super) struct Payload {
    pub path: PathBuf,
    /// Architecture, as printed by `uname -m`.
    pub arch: String,
    /// SHA-256 in hexadecimal.
    pub hash: String,
    pub size: u64,
    /// The compressed agent, if it is attached or compiled in.
    attachment: Option<Attachment>,
    /// Cache directory for the compressed agent, if it is not attached.
    cache: Option<PathBuf>,
    /// The compressed agent, kept in memory while it is being sent to any host.
    shared: Arc<Mutex<Weak<Vec<u8>>>>,
}

/// An attached agent.
#[derive(Clone, Debug, PartialEq)]
struct Attachment {
    hash: String,
    size: u64,
    /// Position of the compressed agent.
    from: u64,
    length: u64,
    /// It is in [`COMPILED`], not in the file.
    is_compiled: bool,
}

/// Returns the architecture for which this program is itself an agent, as `uname -m` prints it. An ARM
/// Mac prints another name than Linux does, so its program is never sent to a Linux host.
fn own_architecture() -> Option<&'static str> {
    match (OS, ARCH) {
        ("linux", arch) => Some(arch),
        ("macos", "aarch64") => Some("arm64"),
        _ => None,
    }
}

/// Returns the architecture to assume until a host has reported its own.
pub(super) fn first_guess(is_local: bool) -> &'static str {
    own_architecture().filter(|_| is_local || OS == "linux").unwrap_or("x86_64")
}

/// Returns the file with the agent for an architecture: this program, or one next to it; blocks.
pub(super) fn program_for(own: PathBuf, arch: &str) -> Result<PathBuf, String> {
    if own_architecture() == Some(arch) || find(&own, arch).is_ok_and(|found| found.is_some()) {
        return Ok(own);
    }
    let other = fs::canonicalize(&own).unwrap_or(own).with_file_name(format!("kup-play-{arch}"));
    match other.is_file() {
        true => Ok(other),
        false => Err(format!(
            "No agent for architecture {arch} (this machine is {ARCH}): put a kup-play built for {arch} \
             at {}. The packages of a release have agents for Linux on x86_64 and aarch64",
            other.display()
        )),
    }
}

impl Payload {
    /// Reads and hashes the file; blocks. The compressed agent is cached in `cache`, or in the
    /// user's cache directory.
    pub(super) fn load(path: &Path, arch: &str, cache: Option<PathBuf>) -> io::Result<Self> {
        let attachment = find(path, arch)?;
        let (hash, size) = match &attachment {
            Some(attachment) => (attachment.hash.clone(), attachment.size),
            None => digest(&mut File::open(path)?)?,
        };
        let cache = cache.or_else(cache_directory);
        let (path, arch, shared) = (path.to_owned(), arch.to_owned(), Arc::default());
        Ok(Self { path, arch, hash, size, attachment, cache, shared })
    }

    /// Returns the uncompressed agent; blocks.
    pub(super) fn plain(&self) -> io::Result<Arc<Vec<u8>>> {
        if self.attachment.is_none() {
            return fs::read(&self.path).map(Arc::new);
        }
        let mut plain = Vec::new();
        GzDecoder::new(self.packed()?.as_slice()).read_to_end(&mut plain)?;
        Ok(Arc::new(plain))
    }

    /// Returns the compressed agent; blocks. Concurrent transfers share a single copy in memory.
    pub(super) fn packed(&self) -> io::Result<Arc<Vec<u8>>> {
        let mut shared = self.shared.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(packed) = shared.upgrade() {
            return Ok(packed);
        }
        let packed = Arc::new(self.pack()?);
        *shared = Arc::downgrade(&packed);
        Ok(packed)
    }

    /// Compresses the agent, or reads it from the attachment or the cache.
    fn pack(&self) -> io::Result<Vec<u8>> {
        if let Some(attachment) = &self.attachment {
            return match attachment.is_compiled {
                true => attachment.read(&mut compiled_agent()),
                false => attachment.read(&mut File::open(&self.path)?),
            };
        }
        let name = format!("agent-{}.gz", self.hash);
        let cache = self.cache.as_ref().map(|directory| directory.join(name));
        if let Some(cached) = cache.as_ref().and_then(|path| fs::read(path).ok())
            && digest(&mut GzDecoder::new(cached.as_slice()))
                .is_ok_and(|(hash, _)| hash == self.hash)
        {
            return Ok(cached);
        }
        let mut encoder = GzEncoder::new(Vec::new(), Compression::new(6));
        io::copy(&mut File::open(&self.path)?, &mut encoder)?;
        let packed = encoder.finish()?;
        if let Some(path) = cache {
            // The cache is optional, so errors such as a full disk are ignored.
            let _ = write_cache(&path, &packed);
        }
        Ok(packed)
    }

    /// Returns the first line of the bootstrap script.
    pub(super) fn header(&self) -> String {
        format!("kup_hash={} kup_size={} kup_arch={}\n", self.hash, self.size, self.arch)
    }
}

impl Attachment {
    fn read(&self, input: &mut (impl Read + Seek)) -> io::Result<Vec<u8>> {
        input.seek(SeekFrom::Start(self.from))?;
        let mut packed = Vec::new();
        input.take(self.length).read_to_end(&mut packed)?;
        Ok(packed)
    }

    /// Returns whether the agent runs on an architecture.
    fn is_for(&self, arch: &str, input: &mut (impl Read + Seek)) -> io::Result<bool> {
        input.seek(SeekFrom::Start(self.from))?;
        let mut header = [0; 20];
        if GzDecoder::new(input.take(self.length)).read_exact(&mut header).is_err() {
            // Too short for an executable.
            return Ok(true);
        }
        let machine = u16::from_le_bytes([header[18], header[19]]);
        Ok(MACHINES.iter().any(|(name, number)| *name == arch && *number == machine))
    }
}

/// Architectures, with their numbers in the header of an ELF file.
const MACHINES: &[(&str, u16)] = &[("x86_64", 62), ("aarch64", 183)];

/// Finds the agent for an architecture that is attached to a file or compiled in.
fn find(path: &Path, arch: &str) -> io::Result<Option<Attachment>> {
    let found = find_in(&mut File::open(path)?, arch)?;
    let compiled = || find_in(&mut compiled_agent(), arch);
    match found {
        None => Ok(compiled()?.map(|found| Attachment { is_compiled: true, ..found })),
        found => Ok(found),
    }
}

fn find_in(input: &mut (impl Read + Seek), arch: &str) -> io::Result<Option<Attachment>> {
    let mut end = input.seek(SeekFrom::End(0))?;
    while let Some(attachment) = attachment(input, end)? {
        if attachment.is_for(arch, input)? {
            return Ok(Some(attachment));
        }
        end = attachment.from;
    }
    Ok(None)
}

/// Reads the attachment that ends at a position.
fn attachment(input: &mut (impl Read + Seek), end: u64) -> io::Result<Option<Attachment>> {
    let Some(end) = end.checked_sub(LINE as u64) else { return Ok(None) };
    input.seek(SeekFrom::Start(end))?;
    let mut line = [0; LINE];
    input.read_exact(&mut line)?;
    let words = std::str::from_utf8(&line).ok().and_then(|line| line.strip_prefix(MARK));
    let Some(words) = words.map(|words| words.split_ascii_whitespace().collect::<Vec<_>>()) else {
        return Ok(None);
    };
    let [hash, size, length] = words.as_slice() else { return Ok(None) };
    let (Ok(size), Ok(length)) = (size.parse(), length.parse::<u64>()) else { return Ok(None) };
    let Some(from) = end.checked_sub(length) else { return Ok(None) };
    let hash = (*hash).to_owned();
    Ok(Some(Attachment { hash, size, from, length, is_compiled: false }))
}

fn digest(input: &mut impl Read) -> io::Result<(String, u64)> {
    let mut hasher = Sha256::new();
    let mut buffer = vec![0; 256 * 1024];
    let mut size = 0;
    loop {
        let n = input.read(&mut buffer)?;
        if n == 0 {
            break;
        }
        hasher.update(buffer.get(..n).unwrap_or_default());
        size += n as u64;
    }
    let hash = hasher.finalize().iter().map(|byte| format!("{byte:02x}")).collect();
    Ok((hash, size))
}

/// Writes the file atomically, and removes those of previous versions.
fn write_cache(path: &Path, packed: &[u8]) -> io::Result<()> {
    let directory = path.parent().unwrap_or(Path::new("."));
    fs::DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
    for entry in fs::read_dir(directory)?.flatten() {
        let name = entry.file_name();
        let name = name.to_string_lossy();
        if name.starts_with("agent-") && name.ends_with(".gz") {
            let _ = fs::remove_file(entry.path());
        }
    }
    let mut temporary = tempfile::NamedTempFile::new_in(directory)?;
    temporary.write_all(packed)?;
    temporary.persist(path)?;
    Ok(())
}

fn cache_directory() -> Option<PathBuf> {
    let home = std::env::var_os("HOME").map(|home| Path::new(&home).join(".cache"));
    let base = std::env::var_os("XDG_CACHE_HOME").map(PathBuf::from).or(home)?;
    base.is_absolute().then(|| base.join("kup-play"))
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    fn attach(agent: &Path, program: &Path) {
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/transport/attach-agent.sh");
        assert!(Command::new(script).args([agent, program]).status().unwrap().success());
    }

    #[test]
    fn packed_agent_matches_its_hash() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("program");
        fs::write(&file, b"abc").unwrap();
        let payload = Payload::load(&file, "x86_64", Some(directory.path().to_owned())).unwrap();
        let known = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";
        assert_eq!((payload.hash.as_str(), payload.size), (known, 3));
        let packed = payload.packed().unwrap();
        assert!(Arc::ptr_eq(&packed, &payload.clone().packed().unwrap()));
        assert_eq!(digest(&mut GzDecoder::new(packed.as_slice())).unwrap().0, known);
    }

    #[test]
    fn payload_is_attached_agent_when_there_is_one() {
        let directory = tempfile::tempdir().unwrap();
        let (program, agent) = (directory.path().join("program"), directory.path().join("agent"));
        fs::write(&program, b"the program").unwrap();
        fs::write(&agent, b"abc").unwrap();
        attach(&agent, &program);
        let payload = Payload::load(&program, "x86_64", None).unwrap();
        let known = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";
        assert_eq!((payload.hash.as_str(), payload.size), (known, 3));
        assert_eq!(*payload.plain().unwrap(), b"abc");
        assert!(fs::read(&program).unwrap().starts_with(b"the program"));
    }

    #[test]
    fn payload_is_the_agent_for_the_architecture() {
        let directory = tempfile::tempdir().unwrap();
        let program = directory.path().join("program");
        fs::write(&program, b"the program").unwrap();
        for (arch, number) in MACHINES {
            let agent = directory.path().join(arch);
            let header = [&[0; 18][..], &number.to_le_bytes(), arch.as_bytes()].concat();
            fs::write(&agent, header).unwrap();
            attach(&agent, &program);
        }
        for (arch, _) in MACHINES {
            let plain = Payload::load(&program, arch, None).unwrap().plain().unwrap();
            assert!(plain.ends_with(arch.as_bytes()));
        }
        assert_eq!(program_for(program.clone(), "aarch64"), Ok(program.clone()));
        assert!(program_for(program, "riscv64").unwrap_err().contains("/kup-play-riscv64"));
    }
}
