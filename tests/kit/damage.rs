//! Damages the files of a node, and reads its reports of that.

use std::fs;
use std::path::{Path, PathBuf};

use crate::{Node, random};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Harm {
    /// One bit flips.
    Flip,
    /// A block of 4 KiB becomes zeros.
    Zero,
    /// The file loses its end.
    Truncate,
    /// The file or the directory is deleted.
    Delete,
}

impl Harm {
    pub const ALL: [Self; 4] = [Self::Flip, Self::Zero, Self::Truncate, Self::Delete];

    /// Damages a file at a random place before its padding.
    pub fn inflict(self, path: &Path, seed: &mut u64) {
        let mut bytes = fs::read(path).unwrap_or_default();
        let used = bytes.iter().rposition(|byte| *byte != 0).unwrap_or(0) + 1;
        let at = usize::try_from(random(seed, u64::try_from(used).unwrap())).unwrap();
        match self {
            Self::Flip => bytes[at] ^= 1 << random(seed, 8),
            Self::Zero => bytes.chunks_mut(4096).nth(at / 4096).unwrap().fill(0),
            Self::Truncate => bytes.truncate(at),
            Self::Delete => {
                return fs::remove_file(path).or_else(|_| fs::remove_dir_all(path)).unwrap();
            }
        }
        fs::write(path, bytes).unwrap();
    }
}

/// All files and directories below a directory, sorted.
pub fn paths_below(dir: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(dir).into_iter().flatten().map(|entry| entry.unwrap().path());
    let mut all: Vec<_> =
        entries.flat_map(|path| [paths_below(&path), vec![path]].concat()).collect();
    all.sort();
    all
}

/// Replaces a directory by a copy of another.
pub fn copy_dir(from: &Path, to: &Path) {
    let _ = fs::remove_dir_all(to);
    fs::create_dir_all(to).unwrap();
    for path in paths_below(from) {
        let copy = to.join(path.strip_prefix(from).unwrap());
        if path.is_dir() {
            fs::create_dir(copy).unwrap();
        } else {
            fs::copy(path, copy).unwrap();
        }
    }
}

impl Node {
    /// The text of the finding of `doctor` that has this code.
    pub async fn finding(&self, code: &str) -> Option<String> {
        let health = self.get("/cluster/health").await;
        let found =
            health["findings"].as_array()?.iter().find(|finding| finding["code"] == code)?;
        Some(format!("{} {}", found["text"], found["cure"]))
    }

    /// Asserts that none of its processes has logged damage.
    pub fn assert_no_damage(&self) {
        assert_eq!(self.log().lines().find(|line| line.contains("is damaged")), None);
    }
}
