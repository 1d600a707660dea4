//! The output of a running demo: a few sentences, or a table with `--details`.

use std::io::Write as _;

use tokio::time::Instant;

use super::DemoOptions;
use super::nodes::Nodes;
use super::offers::Offers;
use super::shops::DemoShops;
use super::summary::Screen;
use runtime::terminal::print_line;

/// Without a terminal: seconds between two reports.
const PLAIN_EVERY_S: u64 = 10;
/// The number of events that the page and the table show.
const EVENTS_MAX: usize = 14;

pub(super) struct Story {
    began: Instant,
    /// Only with `--details`.
    screen: Option<Screen>,
    is_terminal: bool,
    /// Whether the next line overwrites the last one on the terminal.
    is_line_open: bool,
    events: Vec<String>,
}

impl Story {
    pub(super) fn new(has_details: bool) -> Self {
        let is_terminal = runtime::terminal::can_redraw();
        Self {
            began: Instant::now(),
            screen: has_details.then(|| Screen::new(is_terminal)),
            is_terminal,
            is_line_open: false,
            events: Vec::new(),
        }
    }

    pub(super) const fn has_details(&self) -> bool {
        self.screen.is_some()
    }

    /// The latest events, oldest first.
    pub(super) fn events(&self) -> &[String] {
        &self.events
    }

    /// Prints the addresses for the visitor.
    pub(super) fn open(&mut self, nodes: &Nodes, options: &DemoOptions, page: &str) {
        self.began = Instant::now();
        print_line(&format!("Buy, race and kill a region:        {page}"));
        print_line(&format!("Open the console, without a login:  {}", nodes.console(0)));
        print_line("Ctrl-C ends the demo, and checks every order and listing.\n");
        if options.rate <= 0.0 {
            print_line(&format!(
                "After a few first orders, nobody buys. Try it by hand there, or in another terminal:\n\n{}\n",
                nodes.exports()
            ));
        }
    }

    /// Reports an event.
    pub(super) fn tell(&mut self, event: &str) {
        if self.events.len() >= EVENTS_MAX {
            self.events.remove(0);
        }
        self.events.push(event.to_owned());
        if self.screen.is_none() || !self.is_terminal {
            self.end_line();
            print_line(&format!("{:>5} s  {event}", self.began.elapsed().as_secs()));
        }
    }

    /// Reports the state of the demo. It is called once a second.
    pub(super) async fn go_on(&mut self, nodes: &Nodes, shops: &DemoShops, offers: &mut Offers) {
        let elapsed = self.began.elapsed();
        if let Some(screen) = &mut self.screen {
            screen.show(elapsed, nodes, shops, &self.events).await;
            return;
        }
        if !self.is_terminal && !elapsed.as_secs().is_multiple_of(PLAIN_EVERY_S) {
            return;
        }
        let orders = shops.orders();
        if orders == 0 {
            return;
        }
        let twice = match shops.warehouse.oversold_units() {
            0 => "nothing oversold".to_owned(),
            units => format!("{units} units oversold"),
        };
        let fill = offers.fill().map(|fill| format!(", {fill} % of the stock on sale"));
        let (seconds, fill) = (elapsed.as_secs(), fill.unwrap_or_default());
        let line = format!("{seconds:>5} s  {orders} orders, {twice}{fill}");
        if self.is_terminal {
            // If the terminal is gone, the demo ends for that reason.
            let _ = write!(std::io::stdout(), "\r{line}\x1b[K");
            let _ = std::io::stdout().flush();
            self.is_line_open = true;
        } else {
            print_line(&line);
        }
    }

    /// Reports that there are no more orders.
    pub(super) fn close(&mut self) {
        self.end_line();
        print_line("\nThe shops are closed. Checking every order, listing and region …");
    }

    fn end_line(&mut self) {
        if std::mem::take(&mut self.is_line_open) {
            let _ = write!(std::io::stdout(), "\r\x1b[K");
        }
    }
}

/// Prints the plan of the demo.
pub(super) fn begin(shops: usize, options: &DemoOptions) {
    let (regions, products) = (options.regions.join(", "), options.products);
    print_line(&format!(
        "{shops} shops sell the same {products} T-shirts from one shelf. The shops are simulated: their orders, signed \
         webhooks\nand APIs are like the real ones, and fail like them. A stockraft node in each region ({regions}) \
         counts the stock\nand tells every shop its share of it.\n"
    ));
}
