//! Rates and latencies of real nodes. The first argument names the part to run; the default is `rates`.
//!
//! | part | measures |
//! | --- | --- |
//! | [`rates`] | webhooks and messages a second, beside other servers |
//! | [`paths`] | reservations from a quota, and the cost of parsing |
//! | [`deep_topics`] | single acknowledgements, and topics with many messages |
//! | [`window`] | the time from a sale to the other channels |
#![expect(clippy::indexing_slicing, reason = "a benchmark may panic when a value is missing")]
#![expect(clippy::print_stdout, reason = "a benchmark prints its results")]

mod bare;
mod deep_topics;
mod etcd;
mod nats;
mod orders;
mod ours;
mod paths;
mod peer;
mod rates;
mod redis;
mod window;
mod workers;

type Fallible<T> = Result<T, Box<dyn std::error::Error + Send + Sync>>;

fn main() -> Fallible<()> {
    match std::env::args().nth(1).as_deref() {
        Some("paths") => paths::main(),
        Some("deep_topics") => deep_topics::main(),
        Some("window") => window::main(),
        _ => rates::main(),
    }
}
