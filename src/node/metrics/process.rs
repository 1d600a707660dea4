//! The resources that this process uses, under the names that Prometheus' own client libraries use.

use std::fs;
use std::path::Path;
use std::sync::atomic::AtomicU64;

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::info::Info;
use prometheus_client::registry::Registry;

use runtime::clock;

type Bytes = Gauge<u64, AtomicU64>;

/// Metrics of this process. They stay 0 if the system does not report them, as on macOS.
pub struct ProcessMetrics {
    memory: Bytes,
    open_files: Bytes,
    started: Bytes,
    processor: Counter<f64, AtomicU64>,
    free_disk: Bytes,
}

impl Default for ProcessMetrics {
    fn default() -> Self {
        let started = Bytes::default();
        started.set(clock::now_ms() / 1000);
        Self {
            memory: Bytes::default(),
            open_files: Bytes::default(),
            started,
            processor: Counter::default(),
            free_disk: Bytes::default(),
        }
    }
}

impl ProcessMetrics {
    /// Updates the metrics from the system.
    pub fn refresh(&self, data_dir: &Path) {
        self.memory.set(resident_bytes().unwrap_or(0));
        let files = fs::read_dir("/proc/self/fd").map_or(0, Iterator::count);
        self.open_files.set(u64::try_from(files).unwrap_or(0));
        let used = processor_seconds().unwrap_or(0.0) - self.processor.get();
        self.processor.inc_by(used.max(0.0));
        if let Ok(disk) = rustix::fs::statvfs(data_dir) {
            self.free_disk.set(disk.f_bavail.saturating_mul(disk.f_frsize));
        }
    }

    pub(super) fn registry(&self) -> Registry {
        let mut registry = Registry::default();
        for (name, help, gauge) in [
            ("process_resident_memory_bytes", "Resident memory (Linux only)", &self.memory),
            ("process_open_fds", "Open file descriptors (Linux only)", &self.open_files),
            ("process_start_time_seconds", "When this process started", &self.started),
            ("stockraft_disk_free_bytes", "Free space in the data directory", &self.free_disk),
        ] {
            registry.register(name, help, gauge.clone());
        }
        let help = "CPU time used (Linux only)";
        registry.register("process_cpu_seconds", help, self.processor.clone());
        let build = Info::new([("version", env!("CARGO_PKG_VERSION"))]);
        registry.register("stockraft_build", "The version of this binary", build);
        registry
    }
}

fn resident_bytes() -> Option<u64> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    let kibibytes: u64 = line.split_whitespace().next()?.parse().ok()?;
    Some(kibibytes * 1024)
}

fn processor_seconds() -> Option<f64> {
    let stat = fs::read_to_string("/proc/self/stat").ok()?;
    // The name before it may contain spaces and parentheses.
    let mut fields = stat.get(stat.rfind(')')? + 1..)?.split_whitespace().skip(11);
    let ticks: u32 =
        fields.next()?.parse::<u32>().ok()?.saturating_add(fields.next()?.parse().ok()?);
    // The kernel counts hundredths of a second for user programs on every platform that is supported.
    Some(f64::from(ticks) / 100.0)
}
