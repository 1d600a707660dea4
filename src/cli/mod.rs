//! The command line. Exit codes: 0 success, 1 the operation failed, 2 wrong usage or config.
//!
//! | module | commands or job |
//! | --- | --- |
//! | `serve` | `serve` |
//! | `stock` | `stock`, `sku`, `kit`, `reservation` |
//! | `channel` | `channel`, `policy`, `drift`, `plan` |
//! | `import` | commands that send files; `change`, `feed` |
//! | `cluster` | `cluster`, `setup`, `join`, `cert`, `check`, `doctor` |
//! | `order`, `queue`, `attention`, `audit`, `report`, `user`, `access`, `setting`, `sim_marketplace` | the command of the same name |
//! | `help`, `manual` | the groups of `--help`; `completions`, `man` |
//! | `ask`, `output`, `error`, `logging` | shared: requests to a node, tables and JSON, errors, the log |
//!
//! `demo` is in `src/demo/`.

mod access;
mod ask;
mod attention;
mod audit;
mod channel;
mod cluster;
mod error;
mod help;
mod import;
mod logging;
mod manual;
mod order;
mod output;
mod queue;
mod report;
mod serve;
mod setting;
mod sim_marketplace;
mod stock;
mod user;

use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::OnceLock;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{ArgMatches, Args, FromArgMatches as _, Parser, Subcommand, ValueEnum};

use error::CommandError;
pub use help::command;
use runtime::terminal::print_error;
use schema::{Named, OpenEnum};

/// Keeps inventory in sync across shops, marketplaces and ERPs.
#[derive(Parser)]
#[command(name = "stockraft", version, after_help = help::FOOTER)]
struct Cli {
    #[command(subcommand)]
    command: CliCommand,
    /// Print results and errors as JSON.
    #[arg(long, global = true)]
    json: bool,
}

#[derive(Subcommand)]
enum CliCommand {
    /// Runs a node.
    ///
    /// Without a config, it bootstraps a single-node cluster on loopback.
    #[command(after_help = "Example:\n  stockraft serve --config eu.toml")]
    Serve {
        /// The node's config; see config.default.toml.
        #[arg(long)]
        config: Option<PathBuf>,
        #[command(flatten)]
        ports: serve::Ports,
        /// Stop when standard input is closed, so that no node outlives its parent.
        #[arg(long, hide = true)]
        stop_with_stdin: bool,
    },
    /// Sets up and starts the first node of a new cluster.
    ///
    /// It writes the config and the keys, with TLS on every listener. A single server needs only --domain, which then serves
    /// the console, webhooks and checkouts on port 443.
    #[command(
        after_help = "Example:\n  stockraft setup --domain stock.example.com\n  stockraft setup --region eu --host eu.example.net --domain eu.example.net"
    )]
    Setup(cluster::setup::SetupArgs),
    /// Joins a cluster with a token from `cluster invite`.
    #[command(
        after_help = "Example:\n  stockraft join stockraft-join.aHR0… --region us --host us.example.net"
    )]
    Join(cluster::setup::JoinArgs),
    /// Checks the health of all nodes, and suggests fixes.
    ///
    /// Exits with 1 if it finds an error.
    #[command(
        after_help = "Example:\n  stockraft doctor --node https://eu.example.net:8081,https://us.example.net:8081"
    )]
    Doctor(NodeAddress),
    /// Prints a shell completion script.
    #[command(
        after_help = "Example:\n  stockraft completions bash > ~/.local/share/bash-completion/completions/stockraft"
    )]
    Completions {
        /// The shell.
        shell: clap_complete::Shell,
    },
    /// Writes a man page for each command.
    #[command(after_help = "Example:\n  stockraft man ~/.local/share/man/man1")]
    Man {
        /// The directory to write to.
        dir: PathBuf,
    },
    /// Runs a local cluster with simulated shops.
    #[command(
        after_help = "Example:\n  stockraft demo --regions eu,us,apac --rate 50 --seconds 60"
    )]
    Demo(demo::DemoOptions),
    /// Runs a simulated marketplace to test your setup against.
    #[command(
        after_help = "Example:\n  stockraft sim-marketplace --kind woocommerce --items 20 --orders-per-second 2"
    )]
    SimMarketplace(sim_marketplace::SimulateArgs),
    /// Validates a config file and its certificates.
    ///
    /// Every error in the config is reported with its line.
    #[command(after_help = "Example:\n  stockraft check --config eu.toml")]
    Check {
        /// The config to validate.
        #[arg(long)]
        config: PathBuf,
    },
    /// Manages members, backups and keys.
    #[command(after_help = "Example:\n  stockraft cluster status --node http://127.0.0.1:8081")]
    Cluster {
        #[command(subcommand)]
        command: cluster::ClusterCommand,
    },
    /// Lists the items that need attention, with their fixes.
    ///
    /// Exits with 0 even if there are items.
    #[command(after_help = "Example:\n  stockraft attention")]
    Attention(attention::AttentionArgs),
    /// Compares channels' listings and orders with the ledger.
    ///
    /// Safe repairs are made automatically. Exits with 1 if there are findings.
    #[command(after_help = "Example:\n  stockraft audit ebay")]
    Audit(audit::AuditArgs),
    /// Reports sales, sync status and stock value.
    ///
    /// It shows verified listings, sales and update times by shop, oversells, the stock value, and the SKUs that run out
    /// next.
    #[command(after_help = "Example:\n  stockraft report --day 2026-12-31 --export value.csv")]
    Report(report::ReportArgs),
    /// Manages console users, and recovers a lost login.
    #[command(after_help = "Example:\n  stockraft user invite NAME --role owner")]
    User(user::UserArgs),
    /// Lists and revokes sessions, tokens, invitations and pairing codes.
    #[command(after_help = "Example:\n  stockraft access list")]
    Access(access::AccessArgs),
    /// Manages email, chat, backup, webhook and API token settings.
    #[command(after_help = "Example:\n  stockraft setting list")]
    Setting(setting::SettingArgs),
    /// Shows, receives, adjusts, counts and imports stock.
    #[command(after_help = "Example:\n  stockraft stock receive MUG-01 100 --reference PO-7")]
    Stock {
        #[command(subcommand)]
        command: stock::StockCommand,
    },
    /// Edits, renames, merges and archives SKUs.
    #[command(after_help = "Example:\n  stockraft sku rename MUG-01 MUG-BLUE")]
    Sku {
        #[command(subcommand)]
        command: stock::sku::SkuCommand,
    },
    /// Manages bundles: SKUs that consist of other SKUs.
    #[command(after_help = "Example:\n  stockraft kit set TEA-SET MUG-01=2 POT")]
    Kit {
        #[command(subcommand)]
        command: stock::sku::KitCommand,
    },
    /// Lists and undoes imports and other bulk changes.
    #[command(after_help = "Example:\n  stockraft change undo last")]
    Change {
        #[command(subcommand)]
        command: import::change::ChangeCommand,
    },
    /// Collects the counts of a team, and applies them once.
    #[command(after_help = "Example:\n  stockraft stocktake list")]
    Stocktake(stock::stocktake::StocktakeArgs),
    /// Manages recurring stock files from warehouses and suppliers.
    #[command(after_help = "Example:\n  stockraft feed list")]
    Feed {
        #[command(subcommand)]
        command: import::feed::FeedCommand,
    },
    /// Manages safety stock and allocation between channels.
    #[command(after_help = "Example:\n  stockraft policy set --channel ebay --keep-back 2")]
    Policy {
        #[command(subcommand)]
        command: channel::policy::PolicyCommand,
    },
    /// Turns a workbook into text. A node runs this by itself.
    #[command(name = api::imports::WORKBOOK_COMMAND, hide = true, after_help = "Example:\n  stockraft read-workbook < stock.xlsx")]
    Workbook,
    /// Finds and closes orders, and records returns.
    #[command(after_help = "Example:\n  stockraft order list --older-than 14d")]
    Order {
        #[command(subcommand)]
        command: order::OrderCommand,
    },
    /// Creates, confirms and releases stock reservations.
    #[command(
        after_help = "Example:\n  stockraft reservation create MUG-01=2 --ttl 15m --reference cart-7"
    )]
    Reservation {
        #[command(subcommand)]
        command: stock::reservation::ReservationCommand,
    },
    /// Inspects and pauses topics, and retries dead letters.
    #[command(after_help = "Example:\n  stockraft queue dlq orders.created")]
    Queue {
        #[command(subcommand)]
        command: queue::QueueCommand,
    },
    /// Connects and manages channels, and links their listings.
    #[command(after_help = "Example:\n  stockraft channel map listings.csv")]
    Channel {
        #[command(subcommand)]
        command: channel::ChannelCommand,
    },
    /// Resolves differences between a channel and the ledger.
    #[command(after_help = "Example:\n  stockraft drift list")]
    Drift {
        #[command(subcommand)]
        command: channel::drift::DriftCommand,
    },
    /// Calculates safety stock for a given risk, and its cost.
    #[command(after_help = "Example:\n  stockraft plan --sku MUG-01 --lag 15m --risk 0.1%\n  \
                            stockraft plan --velocity 20 --channels 3 --lag 5s --stock 500")]
    Plan(channel::plan::PlanArgs),
    /// Creates and lists the cluster's CA and node certificates.
    #[command(
        after_help = "Example:\n  stockraft cert ca && stockraft cert node --id 1 --host eu.example.net"
    )]
    Cert {
        #[command(subcommand)]
        command: cluster::cert::CertCommand,
    },
}

/// How to reach a node.
#[derive(Args)]
struct NodeAddress {
    /// The URL of a node's admin listener. From a comma-separated list, the first node that reaches a leader is used, or
    /// else the first that responds.
    #[arg(
        long,
        env = "STOCKRAFT_NODE",
        default_value = "http://127.0.0.1:8081",
        value_delimiter = ',',
        global = true
    )]
    node: Vec<String>,
    /// A PEM file with the CA of the node's certificate, if the system does not trust it.
    #[arg(long, env = "STOCKRAFT_CA", value_name = "FILE", global = true)]
    ca: Option<PathBuf>,
    /// An API token. Prefer the environment variable, because other users can see a command line.
    #[arg(long, env = "STOCKRAFT_TOKEN", hide_env_values = true, global = true)]
    token: Option<String>,
    /// The output format.
    #[arg(long, short, value_enum, default_value_t = Output::Table, global = true)]
    output: Output,
    /// Print results and errors as JSON.
    #[arg(long, global = true)]
    json: bool,
    #[arg(skip)]
    client: OnceLock<client::ApiClient>,
}

impl NodeAddress {
    const fn output(&self) -> Output {
        if self.json { Output::Json } else { self.output }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Output {
    Table,
    Json,
}

/// Parses an argument that takes the names of an enum of the API.
fn one_of<T: Named + Send + Sync>() -> impl TypedValueParser<Value = OpenEnum<T>> {
    PossibleValuesParser::new(T::NAMES).map(|name| name.as_str().into())
}

/// Reads the arguments, and applies `--json` to a command that prints only messages.
fn interpret(matches: &ArgMatches) -> Result<Cli, clap::Error> {
    let cli = Cli::from_arg_matches(matches)?;
    if cli.json && !has_output_format(matches) {
        runtime::terminal::encode_lines(|text| serde_json::json!({ "message": text }).to_string());
    }
    Ok(cli)
}

/// Returns true if the chosen command has `--output`, and so formats its own results.
fn has_output_format(matches: &ArgMatches) -> bool {
    matches!(matches.try_get_one::<Output>("output"), Ok(Some(_)))
        || matches.subcommand().is_some_and(|(_, inner)| has_output_format(inner))
}

/// Runs the command that the process was started with.
#[must_use]
pub fn main() -> ExitCode {
    let output = error::requested_output(std::env::args_os());
    let cli = match command().try_get_matches().and_then(|matches| interpret(&matches)) {
        Ok(cli) => cli,
        Err(error) if output == Output::Json && error.use_stderr() => {
            return CommandError::Usage(error.to_string()).report(output);
        }
        Err(error) => error.exit(),
    };
    logging::start();
    end_with_any_panic();
    plant_bug();
    let runtime = match tokio::runtime::Runtime::new() {
        Ok(runtime) => runtime,
        Err(error) => {
            return CommandError::Operation(format!("cannot start: {error}")).report(output);
        }
    };
    let outcome = runtime.block_on(run(cli.command));
    // A blocking task that still runs must not keep the process alive.
    runtime.shutdown_timeout(std::time::Duration::from_secs(1));
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => error.report(output),
    }
}

async fn run(command: CliCommand) -> Result<(), CommandError> {
    match command {
        CliCommand::Serve { config, ports, stop_with_stdin } => {
            Box::pin(serve::run(config, ports, stop_with_stdin)).await
        }
        CliCommand::Demo(options) => {
            Box::pin(demo::run(options)).await.map_err(CommandError::Operation)
        }
        CliCommand::SimMarketplace(options) => Box::pin(sim_marketplace::run(options)).await,
        CliCommand::Check { config } => cluster::check::run(&config),
        CliCommand::Setup(args) => Box::pin(cluster::setup::setup(args)).await,
        CliCommand::Join(args) => Box::pin(cluster::setup::join(args)).await,
        CliCommand::Doctor(target) => cluster::doctor::run(&target).await,
        CliCommand::Completions { shell } => {
            manual::completions(shell);
            Ok(())
        }
        CliCommand::Man { dir } => manual::pages(&dir),
        CliCommand::Cluster { command } => Box::pin(cluster::run(command)).await,
        CliCommand::Attention(args) => attention::run(args).await,
        CliCommand::User(args) => user::run(args).await,
        CliCommand::Access(args) => access::run(args).await,
        CliCommand::Setting(args) => setting::run(args).await,
        CliCommand::Report(args) => Box::pin(report::run(args)).await,
        CliCommand::Audit(args) => audit::run(args).await,
        CliCommand::Stock { command } => stock::run(command).await,
        CliCommand::Sku { command } => Box::pin(stock::sku::run(command)).await,
        CliCommand::Kit { command } => Box::pin(stock::sku::run_kit(command)).await,
        CliCommand::Change { command } => import::change::run(command).await,
        CliCommand::Stocktake(args) => Box::pin(stock::stocktake::run(args)).await,
        CliCommand::Feed { command } => Box::pin(import::feed::run(command)).await,
        CliCommand::Policy { command } => Box::pin(channel::policy::run(command)).await,
        CliCommand::Workbook => api::imports::workbook::run().map_err(CommandError::Usage),
        CliCommand::Order { command } => order::run(command).await,
        CliCommand::Reservation { command } => stock::reservation::run(command).await,
        CliCommand::Queue { command } => queue::run(command).await,
        CliCommand::Channel { command } => channel::run(command).await,
        CliCommand::Drift { command } => channel::drift::run(command).await,
        CliCommand::Plan(plan) => channel::plan::run(plan).await,
        CliCommand::Cert { command } => cluster::cert::run(command),
    }
}

/// Ends the process at any panic. A node that lost one thread must not continue without it.
fn end_with_any_panic() {
    let report = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        report(panic);
        if let Some(index) = node::replica::entry_in_progress() {
            print_error(&format!(
                "stockraft: log entry {index} crashed this node. If it crashes every node, \
                 `stockraft cluster backup-stopped --skip {index}` saves all other data: see docs/operate/damage.md"
            ));
        } else if let Some(dir) = ::cluster::durable::record_panic() {
            print_error(&format!(
                "stockraft: {} is corrupt. The next start sets it aside",
                dir.display()
            ));
        }
        std::process::abort();
    }));
}

/// Activates the bug that a test names in the environment.
fn plant_bug() {
    match config::planted_bug().as_deref() {
        None => {}
        Some("skip-fdatasync") => ::cluster::durable::plant_skip_fdatasync(),
        Some(other) if node::planted::plant(other) => {}
        Some(other) => print_error(&format!("there is no planted bug {other:?}")),
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;

    fn check(command: &clap::Command, path: &str) {
        let path = format!("{path} {}", command.get_name());
        for sub in command.get_subcommands().filter(|sub| sub.get_name() != "help") {
            check(sub, &path);
        }
        let has_flag =
            |name: &str| command.get_arguments().any(|flag| flag.get_long() == Some(name));
        assert!(has_flag("json"), "{path} lacks --json");
        if command.has_subcommands() {
            return;
        }
        let said = command.get_after_help().map(ToString::to_string).unwrap_or_default();
        assert!(said.contains("Example:\n  stockraft "), "{path} shows no example");
        for argument in command.get_arguments().filter(|argument| !argument.is_hide_set()) {
            assert!(argument.get_help().is_some(), "{path} {} is not explained", argument.get_id());
        }
    }

    // Users guess these verbs, and clap suggests `channel shadow` for an unknown `channel show`.
    #[test]
    fn every_group_has_show_and_list() {
        let root = command();
        let groups = root.get_subcommands().filter(|sub| sub.has_subcommands());
        for group in groups {
            for verb in ["show", "list"] {
                assert!(group.find_subcommand(verb).is_some(), "{} lacks {verb}", group.get_name());
            }
        }
    }

    // A user in a hurry reads the example, not the manual.
    #[test]
    fn every_command_shows_an_example() {
        Cli::command().debug_assert();
        let mut all = Cli::command();
        all.build();
        check(&all, "");
    }
}
