//! Reads bbolt databases, in which etcd keeps its data: snapshots, and databases that etcd is
//! writing to.
//!
//! A database is a file of pages. Two of them describe the latest two transactions and point to a
//! tree of buckets, each of which is a tree of keys. A transaction writes changed pages to new
//! places, so the pages of the latest one stay as they are until the next one is complete.

use std::fs::File;
use std::io::{Error, ErrorKind, Result};
use std::os::unix::fs::FileExt;
use std::path::Path;

const MAGIC: u32 = 0xED0C_DAED;
const HEADER: usize = 16;
const LEAF: u16 = 2;
const BRANCH: u16 = 1;
/// Flag of a key whose value is a bucket.
const BUCKET: u32 = 1;
/// Position of the checksum in the description of a transaction.
const CHECKSUM: usize = 56;
/// Depth of the tree, far beyond that of any real database.
const MAX_DEPTH: usize = 32;
/// Attempts to read a database before etcd completes another transaction.
const ATTEMPTS: usize = 20;

/// The latest transaction of a database.
pub(crate) struct Database {
    file: File,
    length: u64,
    page_size: u64,
    root: u64,
    transaction: u64,
}

/// A named part of the database.
pub(crate) struct Bucket {
    pub name: Vec<u8>,
    /// Its first page, or 0 if `inline` has it.
    root: u64,
    inline: Vec<u8>,
}

impl Database {
    pub(crate) fn open(path: &Path) -> Result<Self> {
        let file = File::open(path)?;
        let length = file.metadata()?.len();
        let mut found: Option<Self> = None;
        // The second description is in the second page, whose position depends on the page size.
        for at in [0, 4096, 8192, 16384, 32768, 65536] {
            let mut page = [0; HEADER + CHECKSUM + 8];
            if file.read_exact_at(&mut page, at).is_err() {
                break;
            }
            let Some((page_size, root, transaction)) = description(&page) else { continue };
            if found.as_ref().is_none_or(|found| found.transaction < transaction) {
                let file = file.try_clone()?;
                found = Some(Self { file, length, page_size, root, transaction });
            }
        }
        found.ok_or_else(|| damaged("it does not begin as a database of etcd"))
    }

    pub(crate) fn buckets(&self) -> Result<Vec<Bucket>> {
        let mut buckets = Vec::new();
        self.visit(self.root, MAX_DEPTH, &mut |flags, name, value| {
            if flags & BUCKET != 0 {
                let inline = value.get(HEADER..).unwrap_or_default().to_vec();
                buckets.push(Bucket { name: name.to_vec(), root: u64_at(value, 0)?, inline });
            }
            Ok(())
        })?;
        Ok(buckets)
    }

    /// Calls a function for each key of a bucket, in order, with its value.
    pub(crate) fn each(&self, bucket: &Bucket, see: &mut dyn FnMut(&[u8], &[u8])) -> Result<()> {
        let mut visit = |_, key: &[u8], value: &[u8]| {
            see(key, value);
            Ok(())
        };
        match bucket.root {
            0 => self.visit_page(&bucket.inline, MAX_DEPTH, &mut visit),
            root => self.visit(root, MAX_DEPTH, &mut visit),
        }
    }

    fn visit(&self, page: u64, depth: usize, see: &mut Visitor<'_>) -> Result<()> {
        let at = page.checked_mul(self.page_size).ok_or_else(|| damaged("wrong page number"))?;
        let mut content = vec![0; self.page_size as usize];
        self.file.read_exact_at(&mut content, at)?;
        let more = u64::from(u32_at(&content, 12)?) * self.page_size;
        if more > self.length {
            return Err(damaged("a page is larger than the file"));
        }
        if more > 0 {
            let begin = content.len();
            content.resize(begin + more as usize, 0);
            let rest = content.get_mut(begin..).unwrap_or_default();
            self.file.read_exact_at(rest, at + self.page_size)?;
        }
        self.visit_page(&content, depth, see)
    }

    fn visit_page(&self, page: &[u8], depth: usize, see: &mut Visitor<'_>) -> Result<()> {
        let kind = u16_at(page, 8)?;
        for index in 0..usize::from(u16_at(page, 10)?) {
            let entry = HEADER + index * 16;
            match (kind, depth.checked_sub(1)) {
                (LEAF, _) => {
                    let (key, value) = (u32_at(page, entry + 8)?, u32_at(page, entry + 12)?);
                    let key_at = entry + u32_at(page, entry + 4)? as usize;
                    let value_at = key_at + key as usize;
                    see(
                        u32_at(page, entry)?,
                        part(page, key_at, key as usize)?,
                        part(page, value_at, value as usize)?,
                    )?;
                }
                (BRANCH, Some(depth)) => self.visit(u64_at(page, entry + 8)?, depth, see)?,
                _ => return Err(damaged("unknown kind of page")),
            }
        }
        Ok(())
    }
}

/// Receives the flags, the name and the value of a key.
type Visitor<'a> = dyn FnMut(u32, &[u8], &[u8]) -> Result<()> + 'a;

/// Reads the keys and values of a bucket from a database that etcd may be writing to.
pub(crate) fn live_bucket(path: &Path, name: &str) -> Result<Vec<(Vec<u8>, Vec<u8>)>> {
    for _ in 0..ATTEMPTS {
        let database = Database::open(path)?;
        let entries = database.buckets().and_then(|buckets| {
            let mut entries = Vec::new();
            if let Some(bucket) = buckets.iter().find(|bucket| bucket.name == name.as_bytes()) {
                database.each(bucket, &mut |key, value| {
                    entries.push((key.to_vec(), value.to_vec()));
                })?;
            }
            Ok(entries)
        });
        if Database::open(path)?.transaction == database.transaction {
            return entries;
        }
    }
    Err(Error::new(ErrorKind::ResourceBusy, "etcd kept changing it"))
}

/// Returns the page size, the root of the tree and the number of a transaction, if its checksum is
/// right.
fn description(page: &[u8]) -> Option<(u64, u64, u64)> {
    let content = page.get(HEADER..)?;
    // FNV-1a.
    let sum = content.get(..CHECKSUM)?.iter().fold(0xcbf2_9ce4_8422_2325_u64, |sum, byte| {
        (sum ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3)
    });
    let whole = u32_at(content, 0).ok()? == MAGIC && u64_at(content, CHECKSUM).ok()? == sum;
    let page_size = u64::from(u32_at(content, 8).ok()?);
    (whole && (1024..=65536).contains(&page_size)).then_some(())?;
    Some((page_size, u64_at(content, 16).ok()?, u64_at(content, 48).ok()?))
}

fn part(bytes: &[u8], at: usize, length: usize) -> Result<&[u8]> {
    let end = at.checked_add(length);
    end.and_then(|end| bytes.get(at..end)).ok_or_else(|| damaged("a key is outside of its page"))
}

fn array<const N: usize>(bytes: &[u8], at: usize) -> Result<[u8; N]> {
    part(bytes, at, N)?.try_into().map_err(|_| damaged("incomplete page"))
}

fn u16_at(bytes: &[u8], at: usize) -> Result<u16> {
    array(bytes, at).map(u16::from_le_bytes)
}

fn u32_at(bytes: &[u8], at: usize) -> Result<u32> {
    array(bytes, at).map(u32::from_le_bytes)
}

fn u64_at(bytes: &[u8], at: usize) -> Result<u64> {
    array(bytes, at).map(u64::from_le_bytes)
}

fn damaged(what: &str) -> Error {
    Error::new(ErrorKind::InvalidData, format!("damaged database: {what}"))
}
