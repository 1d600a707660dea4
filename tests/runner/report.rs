//! Prints progress, failures and the total, and writes the time of each test.

use std::cmp::Reverse;
use std::fmt::Write as _;
use std::path::Path;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use crate::Result;
use crate::process::{Outcome, Verdict};

/// The shortest time between two lines of progress.
const PROGRESS_EVERY: Duration = Duration::from_secs(3);

pub(crate) struct Report {
    expected: usize,
    outcomes: Vec<Outcome>,
    began: Instant,
    printed: Instant,
}

impl Report {
    pub(crate) fn new(expected: usize) -> Self {
        println!("running {expected} tests");
        Self { expected, outcomes: Vec::new(), began: Instant::now(), printed: Instant::now() }
    }

    pub(crate) fn add(&mut self, outcome: Outcome) {
        let Outcome { id, verdict, output, .. } = &outcome;
        let (done, seconds) = (self.outcomes.len() + 1, self.began.elapsed().as_secs());
        if *verdict == Verdict::Failed {
            println!("FAILED: {id}\n{output}\n");
        } else if self.printed.elapsed() >= PROGRESS_EVERY {
            self.printed = Instant::now();
            println!("{seconds:>4} s {done:>5}/{}  {id}", self.expected);
        }
        self.outcomes.push(outcome);
    }

    pub(crate) fn count(&self, verdict: Verdict) -> usize {
        self.outcomes.iter().filter(|outcome| outcome.verdict == verdict).count()
    }

    /// Writes the times, most CPU first. Names the failures and skips, and prints the total last.
    pub(crate) fn finish(mut self, times: &Path) -> Result<ExitCode> {
        self.outcomes.sort_by_key(|outcome| Reverse(outcome.cpu));
        let mut table = String::from("cpu_s\telapsed_s\ttest\n");
        for Outcome { id, verdict, output, elapsed, cpu } in &self.outcomes {
            writeln!(table, "{:.2}\t{:.2}\t{id}", cpu.as_secs_f64(), elapsed.as_secs_f64())?;
            match verdict {
                Verdict::Failed => println!("FAILED: {id}"),
                Verdict::Passed | Verdict::Skipped => print!("{output}"),
            }
        }
        std::fs::write(times, table)?;
        let cpu = self.outcomes.iter().map(|outcome| outcome.cpu).sum::<Duration>().as_secs();
        println!(
            "{} s, {cpu} CPU s; each test's time is in {}",
            self.began.elapsed().as_secs(),
            times.display()
        );
        let [passed, failed, skipped] =
            [Verdict::Passed, Verdict::Failed, Verdict::Skipped].map(|verdict| self.count(verdict));
        println!("{passed} passed, {failed} failed, {skipped} skipped");
        Ok(if passed + skipped == self.expected { ExitCode::SUCCESS } else { ExitCode::FAILURE })
    }
}
