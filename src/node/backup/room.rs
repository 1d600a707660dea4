//! Deletes old backups from a disk that has no room for a new one.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

/// The space on the disk of the backups.
#[derive(Clone, Copy)]
pub(super) struct Room {
    pub(super) free_bytes: u64,
    /// The bytes that no backup may take.
    pub(super) reserved_bytes: u64,
}

impl Room {
    fn shortfall(self, backup_bytes: u64) -> u64 {
        (self.reserved_bytes + backup_bytes).saturating_sub(self.free_bytes)
    }

    /// Deletes from `backups`, which begin with the oldest, until one of twice the newest size fits. Returns the number deleted.
    ///
    /// The newest good backup and all later ones stay. Fewer than `keep` remain only if that makes room for a new one.
    pub(super) fn make(
        self,
        backups: &[PathBuf],
        keep: usize,
        is_good: impl Fn(&Path) -> bool,
    ) -> io::Result<usize> {
        let sizes = backups.iter().map(|path| path.metadata().map(|file| file.len()));
        let sizes = sizes.collect::<io::Result<Vec<u64>>>()?;
        let newest_bytes = sizes.last().copied().unwrap_or(0);
        let mut shortfall = self.shortfall(2 * newest_bytes);
        let surplus = backups.len().saturating_sub(keep);
        let helps = |count| sizes.iter().take(count).sum::<u64>() >= self.shortfall(newest_bytes);
        if shortfall == 0 || backups.len() < 2 || (surplus == 0 && !helps(backups.len() - 1)) {
            return Ok(0);
        }
        let older = backups.iter().rposition(|path| is_good(path)).unwrap_or(0);
        let mut deleted = 0;
        for (path, bytes) in backups.iter().zip(&sizes).take(older) {
            if deleted >= surplus && (shortfall == 0 || !helps(older)) {
                break;
            }
            fs::remove_file(path)?;
            shortfall = shortfall.saturating_sub(*bytes);
            deleted += 1;
        }
        Ok(deleted)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // A full disk would end all backups, or retention would leave only a damaged one.
    #[test]
    fn the_oldest_make_room_and_the_last_good_one_stays() {
        for (free_bytes, keep, good, expected) in [
            (1_200, 1, "abcde", "abcde"),
            (1_050, 14, "abcde", "cde"),
            (700, 14, "abcde", "e"),
            (0, 14, "abcde", "abcde"),
            (0, 2, "abcde", "de"),
            (0, 1, "ab", "bcde"),
            (1_050, 1, "", "abcde"),
        ] {
            let (dir, names) = (tempfile::tempdir().unwrap(), ["a", "b", "c", "d", "e"]);
            let backups = names.map(|name| dir.path().join(name));
            for path in &backups {
                fs::write(path, [0_u8; 100]).unwrap();
            }
            let is_good = |path: &Path| good.chars().any(|name| path.ends_with(name.to_string()));
            Room { free_bytes, reserved_bytes: 1_000 }.make(&backups, keep, is_good).unwrap();
            let left: String =
                names.into_iter().filter(|name| dir.path().join(name).exists()).collect();
            assert_eq!(left, expected, "{free_bytes} bytes free, keep {keep}");
        }
    }
}
