//! Real nodes with large data sets. The first argument names the part to run; the default is `node`.
//!
//! | part | measures |
//! | --- | --- |
//! | [`node`] | restarts, snapshots and catching up |
//! | [`year`] | memory with a year of orders |
//! | [`audit`] | an audit of a large shop |
//! | [`console`] | each page of the console |
//! | [`import`] | a large file: its preview, import and undo |
//! | [`upgrade`] | the upgrade from the last release |
#![expect(clippy::indexing_slicing, reason = "a benchmark may panic when a value is missing")]
#![expect(clippy::print_stdout, reason = "a benchmark prints its results")]

mod audit;
mod console;
#[path = "../../src/state/benches/goods.rs"]
mod goods;
mod import;
mod large_shop;
mod node;
mod upgrade;
mod year;

type Fallible<T> = Result<T, Box<dyn std::error::Error>>;

fn main() -> Fallible<()> {
    match std::env::args().nth(1).as_deref() {
        Some("audit") => audit::main(),
        Some("console") => console::main(),
        Some("import") => import::main(),
        Some("upgrade") => upgrade::main(),
        // `year` builds its state in the same child process as `node`.
        _ => node::main(),
    }
}
