//! Runs one test in a process of its own.

use std::fs;
use std::io::{self, Read as _, Seek as _};
use std::process::{Command, Stdio};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use rustix::process::{Pid, WaitId, WaitIdOptions, waitid};

/// A test that takes this long hangs.
const TIMEOUT: Duration = Duration::from_secs(45 * 60);
/// A long test is named at this interval.
const REMINDER: Duration = Duration::from_secs(120);
/// The start of the lines that `testkit::skip` prints.
const SKIP_MARK: &str = "skipped: ";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Passed,
    Failed,
    /// The test, or a part of it, did not run.
    Skipped,
}

pub(crate) struct Outcome {
    pub(crate) id: String,
    pub(crate) verdict: Verdict,
    /// All output of a failed test, or the skips of another.
    pub(crate) output: String,
    pub(crate) elapsed: Duration,
    /// This includes the nodes and commands that the test started.
    pub(crate) cpu: Duration,
}

impl Outcome {
    pub(crate) fn not_run(id: &str, verdict: Verdict, output: String) -> Self {
        Self { id: id.into(), verdict, output, elapsed: Duration::ZERO, cpu: Duration::ZERO }
    }
}

pub(crate) fn run(id: &str, command: &mut Command) -> Outcome {
    try_run(id, command).unwrap_or_else(|error| {
        Outcome::not_run(id, Verdict::Failed, format!("{command:?}: {error}"))
    })
}

fn try_run(id: &str, command: &mut Command) -> io::Result<Outcome> {
    // A pipe would stay open for as long as any process of the test.
    let (mut log, began) = (tempfile::tempfile()?, Instant::now());
    let mut child =
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log.try_clone()?).spawn()?;
    let (pid, (sender, exited)) = (Pid::from_child(&child), mpsc::channel());
    // The process is reaped only after its times are read.
    let options = WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
    std::thread::spawn(move || sender.send(waitid(WaitId::Pid(pid), options).is_ok()));
    while exited.recv_timeout(REMINDER).is_err() {
        println!("still running after {} s: {id}", began.elapsed().as_secs());
        if began.elapsed() > TIMEOUT {
            child.kill()?;
        }
    }
    let (cpu, status) = (cpu_time(child.id()).unwrap_or_default(), child.wait()?);
    let mut bytes = Vec::new();
    log.rewind()?;
    log.read_to_end(&mut bytes)?;
    let text = String::from_utf8_lossy(&bytes);
    let skips: String =
        text.split_inclusive('\n').filter(|line| line.starts_with(SKIP_MARK)).collect();
    let (verdict, output) = match (status.success(), skips.is_empty()) {
        (false, _) => (Verdict::Failed, format!("{text}{status}")),
        (true, false) => (Verdict::Skipped, skips),
        (true, true) => (Verdict::Passed, skips),
    };
    Ok(Outcome { id: id.into(), verdict, output, elapsed: began.elapsed(), cpu })
}

/// The CPU time of a process and of its reaped children. Only Linux reports it.
fn cpu_time(pid: u32) -> Option<Duration> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    // `utime`, `stime`, `cutime` and `cstime`, in hundredths of a second.
    let ticks = stat.rsplit_once(") ")?.1.split(' ').skip(11).take(4);
    ticks.map(|ticks| Some(Duration::from_millis(10 * ticks.parse::<u64>().ok()?))).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    // If a crash or a skip counted as a pass, no total could be trusted.
    #[test]
    fn only_a_clean_exit_passes() {
        for (script, verdict) in [
            ("echo done", Verdict::Passed),
            ("echo 'skipped: a: b' >&2", Verdict::Skipped),
            ("echo 'skipped: a: b'; exit 101", Verdict::Failed),
            ("kill -9 $$", Verdict::Failed),
        ] {
            assert_eq!(
                run("", Command::new("sh").args(["-c", script])).verdict,
                verdict,
                "{script}"
            );
        }
        assert_eq!(run("", &mut Command::new("/no/such/program")).verdict, Verdict::Failed);
    }
}
