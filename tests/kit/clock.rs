//! Sets the clocks of single processes without changing the machine's clock.

use std::path::{Path, PathBuf};

use runtime::clock::{now_ms, parse_rfc3339};

use super::skip::{needs, skipped};
use super::{Node, until_true};

/// The path of libfaketime below the directory of some architecture.
const FAKETIME: &str = "faketime/libfaketime.so.1";

/// The path of libfaketime. If this machine does not have it, reports a skip.
pub fn faketime() -> Option<PathBuf> {
    needs("libfaketime");
    let mut places = std::fs::read_dir("/usr/lib").into_iter().flatten().flatten();
    let found =
        places.find_map(|place| Some(place.path().join(FAKETIME)).filter(|of| of.is_file()));
    if found.is_none() {
        skipped("no clock is set, as there is no libfaketime (package faketime)");
    }
    found
}

impl Node {
    /// Makes it possible to set the clock of this node's next processes. They trust the clock, and treat each jump as
    /// elapsed time.
    pub fn with_clock(&mut self, faketime: &Path) {
        self.with_guarded_clock(faketime);
        self.env.push(("STOCKRAFT_TRUST_CLOCK".into(), "1".into()));
    }

    /// Makes it possible to set the clock of this node's next processes. They distrust a jump, which is the default.
    pub fn with_guarded_clock(&mut self, faketime: &Path) {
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

    /// Sets the clock of a running node, and waits until the node reads it.
    pub async fn jump_clock(&self, seconds: i64) {
        self.set_clock(seconds);
        let expected = || now_ms().saturating_add_signed(seconds * 1_000);
        until_true("the clock is set", async || {
            let earliest = expected();
            let Some(status) = self.status().await else { return false };
            let time = parse_rfc3339(status["machine_time"].as_str().unwrap()).unwrap();
            (earliest..=expected()).contains(&time)
        })
        .await;
    }

    /// Sets the clock of a running node, and confirms the jump.
    pub async fn move_clock(&self, seconds: i64) {
        self.jump_clock(seconds).await;
        until_true("the clock is confirmed", async || {
            self.call("POST", "/cluster/confirm-clock", None).await.is_ok()
        })
        .await;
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
