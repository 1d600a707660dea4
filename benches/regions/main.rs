//! Measures what distance costs. Three regions run first without any distance, and then with a round trip of 200 ms
//! between them. The benchmark prints both results and their ratio:
//!
//! 1. The webhooks a second that region 1 answers, and that all regions have committed and applied.
//! 2. The time of a commit at half of that load, in the leader's region.
//! 3. The time in which all regions commit the backlog of a region that was cut off while its marketplaces went on
//!    selling.
//! 4. The time of commits in the other regions meanwhile, for sales and for commands by people.
//!
//! `make bench-regions`, or `cargo bench --bench regions -- [WEBHOOKS IN THE BACKLOG]`. It needs root, `ip` and
//! `/dev/net/tun`, because each region is a network namespace. Nodes, load and the network between them share this
//! machine.

#![expect(clippy::indexing_slicing, reason = "a bench may end when something is not there")]
#![expect(clippy::print_stdout, reason = "a bench prints what it measured")]

mod probe;
mod world;

use std::error::Error;
use std::process::ExitCode;
use std::time::Duration;

use testkit::wan::Wan;
use world::{Measured, PLACES, Unit};

/// The round trip between two regions.
const ROUND_TRIP: Duration = Duration::from_millis(200);
const BACKLOG: usize = 100_000;

/// The result of a benchmark. A failure is only reported.
type Fallible<T> = Result<T, Box<dyn Error + Send + Sync>>;

fn main() -> ExitCode {
    let backlog = std::env::args().find_map(|arg| arg.parse().ok()).unwrap_or(BACKLOG);
    let compared = Wan::new(PLACES, 1)
        .map_err(|reason| {
            format!("this needs root, the program `ip` and /dev/net/tun. {reason}").into()
        })
        .and_then(|wan| compare(&wan, backlog));
    match compared {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}

fn compare(wan: &Wan, backlog: usize) -> Fallible<()> {
    println!("three regions, a backlog of {backlog} webhooks");
    let near = world::measure(wan, Duration::ZERO, backlog, None)?;
    println!("measured without distance; now 200 ms apart");
    // Both runs use the same load: half of what the regions commit without distance.
    let far = world::measure(wan, ROUND_TRIP, backlog, Some(near.half_load))?;
    table(&near, &far);
    Ok(())
}

fn table(near: &Measured, far: &Measured) {
    println!("\n{:<52}{:>12}{:>10}", "", "no distance", "200 ms");
    for (near, far) in near.rows.iter().zip(&far.rows) {
        let compared = match near.unit {
            Unit::Commit => format!("{:.2} round trips", far.value / 200.0),
            Unit::Other => format!("{:.2} of it", far.value / near.value),
        };
        println!("{:<52}{:>12.1}{:>10.1}   {compared}", near.what, near.value, far.value);
    }
}
