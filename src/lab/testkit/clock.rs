//! Sets the clocks of single processes without changing the machine's clock.

use std::path::{Path, PathBuf};

use super::Node;
use super::skip::skipped;

/// The path of libfaketime below the directory of some architecture.
const FAKETIME: &str = "faketime/libfaketime.so.1";

/// The path of libfaketime. If this machine does not have it, reports a skip.
pub fn faketime() -> Option<PathBuf> {
    let mut places = std::fs::read_dir("/usr/lib").into_iter().flatten().flatten();
    let found =
        places.find_map(|place| Some(place.path().join(FAKETIME)).filter(|of| of.is_file()));
    if found.is_none() {
        skipped("no clock is set, as there is no libfaketime (package faketime)");
    }
    found
}

impl Node {
    /// Makes it possible to set the clock of this node's next processes.
    pub fn with_clock(&mut self, faketime: &Path) {
        self.set_clock(0);
        let set = [
            ("LD_PRELOAD", faketime.display().to_string()),
            ("FAKETIME_TIMESTAMP_FILE", self.dir.join("clock").display().to_string()),
            ("FAKETIME_CACHE_DURATION", "1".into()),
            ("FAKETIME_DONT_FAKE_MONOTONIC", "1".into()),
            ("NO_FAKE_STAT", "1".into()),
        ];
        self.env.extend(set.map(|(name, value)| (name.to_string(), value)));
    }

    /// Sets the node's clock ahead by so many seconds, or back if they are negative.
    pub fn set_clock(&self, seconds: i64) {
        self.write_clock(&format!("{seconds:+}"));
    }

    /// Makes the node's clock run so many times as fast from now on.
    pub fn speed_up_clock(&self, times: u32) {
        self.write_clock(&format!("+0 x{times}"));
    }

    fn write_clock(&self, change: &str) {
        std::fs::write(self.dir.join("clock.new"), change).unwrap();
        std::fs::rename(self.dir.join("clock.new"), self.dir.join("clock")).unwrap();
    }
}
