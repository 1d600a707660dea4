//! A clock that stands still while any thread of the process works, and advances as soon as all of them wait.
//!
//! So a run measures the delays of timers, quotas and shops, whatever the speed and the load of the machine. Tokio's own
//! auto-advance cannot do that: it ignores sockets, and the threads of the log, the replica and the inbox.

use std::fs::{self, File};
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::sync::{Arc, mpsc};
use std::time::Duration;

use futures::future::BoxFuture;
use runtime::clock::{now_ms, rfc3339};
use tokio::runtime::{Builder, Handle};
use tokio::sync::Notify;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::format::Writer;

/// Each timer is rounded up to this step.
const STEP_MS: u64 = 100;
/// 2027-01-04T08:00:00Z. Daily quotas are reset at the same points of each run.
const START_MS: u64 = 1_799_049_600_000;
const THREADS: &str = "/proc/self/task";

/// Runs a task on the fast clock. `STOCKRAFT_LOG` selects the log's lines.
pub(crate) fn run<T: Send + 'static>(task: BoxFuture<'static, T>) -> T {
    let timer: fn(&mut Writer<'_>) -> std::fmt::Result = |to| to.write_str(&rfc3339(now_ms()));
    let log = tracing_subscriber::fmt().with_env_filter(EnvFilter::from_env("STOCKRAFT_LOG"));
    log.with_ansi(false).with_timer(timer).init();
    let idle = Arc::new(Notify::new());
    let parked = Arc::clone(&idle);
    let runtime = Builder::new_current_thread()
        .enable_all()
        .start_paused(true)
        // Sockets are polled after each task, so none is ready when the runtime parks.
        .event_interval(1)
        .on_thread_park(move || parked.notify_waiters())
        .build()
        .unwrap();
    // A blocking task switches off auto-advance.
    let (_running, ended) = mpsc::channel::<()>();
    runtime.spawn_blocking(move || ended.recv());
    set_wall_clocks(START_MS);
    let task = runtime.spawn(task);
    runtime.block_on(async {
        let (mut threads, metrics) = (OtherThreads::list(), Handle::current().metrics());
        while !task.is_finished() {
            idle.notified().await;
            if !threads.all_wait() {
                std::thread::sleep(Duration::from_micros(50));
            } else if metrics.global_queue_depth() == 0 {
                set_wall_clocks(now_ms() + STEP_MS);
                tokio::time::advance(Duration::from_millis(STEP_MS)).await;
            }
        }
        task.await.unwrap()
    })
}

fn set_wall_clocks(time_ms: u64) {
    runtime::clock::simulate(time_ms);
    marketplace::clock::simulate(time_ms.cast_signed());
}

/// The status files of all threads but the calling one.
struct OtherThreads {
    folder: File,
    /// The folder's link count, which follows the number of threads.
    links: u64,
    files: Vec<File>,
}

impl OtherThreads {
    fn list() -> Self {
        let folder = File::open(THREADS).unwrap();
        let links = folder.metadata().unwrap().nlink();
        let own = fs::read_link("/proc/thread-self").unwrap();
        let threads = fs::read_dir(THREADS).unwrap().flatten();
        let others = threads.filter(|thread| !own.ends_with(thread.file_name()));
        let files = others.flat_map(|thread| File::open(thread.path().join("stat"))).collect();
        Self { folder, links, files }
    }

    fn all_wait(&mut self) -> bool {
        let mut is_outdated = self.folder.metadata().unwrap().nlink() != self.links;
        for file in &self.files {
            // "1234 (name) S ...", with at most 15 bytes in the name.
            let mut start = [0; 28];
            if file.read_exact_at(&mut start, 0).is_err() {
                is_outdated = true;
            } else if start[start.iter().rposition(|byte| *byte == b')').unwrap() + 2] != b'S' {
                return false;
            }
        }
        if is_outdated {
            *self = Self::list();
        }
        !is_outdated
    }
}
