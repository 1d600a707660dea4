//! `stockraft feed …`

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};

use super::change::{self, Consent, EXTRA_TIMEOUT};
use crate::cli::ask::{client, fetch, fetch_with_timeout};
use crate::cli::import::{self, File, FileArgs, LocationArgs};
use crate::cli::output::{Rows, cell, line, show, table};
use crate::cli::{CommandError, NodeAddress, one_of};
use client::{ApiResponse, calls};
use schema::OpenEnum;
use schema::changes::DryRun;
use schema::feeds::{FeedDefinition, FeedDetails, FeedResult, MissingLevels};

#[derive(Subcommand)]
pub(crate) enum FeedCommand {
    /// Creates a feed, or replaces its settings. Without --url, it prints an upload URL.
    #[command(
        after_help = "Example:\n  stockraft feed set warehouse --location north --missing zero --every 1h\n  \
        stockraft feed set supplier --url https://supplier.example/stock.csv --columns sku=Item --location supplier"
    )]
    Set(Box<FeedArgs>),
    /// Lists the feeds and their status.
    #[command(after_help = "Example:\n  stockraft feed list")]
    List {
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Shows a feed's status and settings.
    #[command(after_help = "Example:\n  stockraft feed show warehouse")]
    Show(NamedFeed),
    /// Runs a feed now, from a local file or from its URL.
    #[command(after_help = "Example:\n  stockraft feed run warehouse levels.csv --dry-run")]
    Run {
        #[command(flatten)]
        feed: NamedFeed,
        /// The file, for a feed without a URL.
        file: Option<PathBuf>,
        /// Show a preview, and change nothing.
        #[arg(long)]
        dry_run: bool,
    },
    /// Previews and applies the file that is held for review.
    #[command(after_help = "Example:\n  stockraft feed accept warehouse")]
    Accept {
        #[command(flatten)]
        feed: NamedFeed,
        #[command(flatten)]
        consent: Consent,
    },
    /// Discards the file that is held for review.
    #[command(after_help = "Example:\n  stockraft feed reject warehouse")]
    Reject(NamedFeed),
    /// Removes a feed. Its levels stay as they are.
    #[command(after_help = "Example:\n  stockraft feed remove supplier")]
    Remove(NamedFeed),
}

#[derive(Args)]
pub(crate) struct NamedFeed {
    /// The feed.
    name: String,
    #[command(flatten)]
    target: NodeAddress,
}

#[derive(Args)]
#[expect(clippy::struct_excessive_bools, reason = "independent flags")]
pub(crate) struct FeedArgs {
    #[command(flatten)]
    feed: NamedFeed,
    /// The URL to fetch, with user:password@ before the host if it needs that.
    #[arg(long)]
    url: Option<String>,
    /// The interval between files. Defaults to 1h for a URL. After twice this interval, the feed is late.
    #[arg(long, value_parser = humantime::parse_duration)]
    every: Option<Duration>,
    /// How to handle levels at the feed's locations that are missing from a file.
    #[arg(long, value_parser = one_of::<MissingLevels>(), default_value = "keep")]
    missing: OpenEnum<MissingLevels>,
    /// Create unknown SKUs instead of skipping their rows.
    #[arg(long)]
    new_skus: bool,
    /// Apply every file, instead of holding large changes for review.
    #[arg(long)]
    never_hold: bool,
    /// Rotate the upload URL.
    #[arg(long)]
    new_secret: bool,
    /// Follow redirects to other servers in the node's own network.
    #[arg(long, requires = "url")]
    private_redirects: bool,
    #[command(flatten)]
    places: LocationArgs,
    #[command(flatten)]
    reading: FileArgs,
}

impl FeedArgs {
    fn definition(&self) -> FeedDefinition {
        FeedDefinition {
            url: self.url.clone(),
            every_s: self.every.map(|every| every.as_secs()),
            file: self.reading.query(),
            places: self.places.query(),
            missing: Some(self.missing.clone()),
            new_skus: self.new_skus,
            never_hold: self.never_hold,
            new_secret: self.new_secret,
            private_redirects: self.private_redirects,
        }
    }
}

fn described(feed: &ApiResponse<FeedDetails>) -> Rows {
    let FeedDefinition { url, every_s, file, places, missing, .. } = &feed.definition;
    let upload =
        |path: &String| format!("curl -T FILE https://WEBHOOK-HOST{path}   (it is shown only now)");
    let facts = [
        ("feed", Some(feed.name.clone())),
        ("status", Some(feed.status.to_string())),
        ("trouble", feed.trouble.clone()),
        ("url", url.clone()),
        ("upload", feed.upload_path.as_ref().map(upload)),
        (
            "every",
            every_s.map(|seconds| {
                humantime::format_duration(Duration::from_secs(seconds)).to_string()
            }),
        ),
        ("columns", file.columns.clone()),
        ("location", places.location.clone()),
        ("locations", places.locations.clone()),
        ("missing", missing.as_ref().map(ToString::to_string)),
        ("last file", feed.tried.clone()),
        ("last change", feed.change.as_ref().map(cell)),
    ];
    facts.into_iter().filter_map(|(name, fact)| Some(vec![name.into(), line(&fact?)])).collect()
}

fn outcome(result: &ApiResponse<FeedResult>) -> Rows {
    let mut rows = vec![vec![line(result.status.name())]];
    if let Some(import) = &result.import {
        rows.extend(import::notes(import).into_iter().chain(import::details(import)));
    }
    rows
}

fn report(target: &NodeAddress, result: &ApiResponse<FeedResult>) {
    show(target, result, outcome);
    if let Some((id, preview)) =
        result.import.as_ref().and_then(|imported| imported.change.zip(imported.preview.as_ref()))
    {
        change::print_done(id, preview);
    }
}

pub(crate) async fn run(command: FeedCommand) -> Result<(), CommandError> {
    let accept = |name: &str, dry_run| calls::accept_feed_file(name).query(&DryRun { dry_run });
    let (target, call) = match command {
        FeedCommand::Set(args) => {
            let call = calls::put_feed(&args.feed.name, &args.definition());
            (args.feed.target, call)
        }
        FeedCommand::Show(NamedFeed { name, target }) => (target, calls::get_feed(&name)),
        FeedCommand::Reject(NamedFeed { name, target }) => (target, calls::reject_feed_file(&name)),
        FeedCommand::Remove(NamedFeed { name, target }) => (target, calls::delete_feed(&name)),
        FeedCommand::List { target } => {
            let feeds = fetch(&target, calls::list_feeds()).await?;
            show(&target, &feeds, |feeds| {
                table!(&feeds.items, [name, status, tried, change, trouble])
            });
            return Ok(());
        }
        FeedCommand::Run { feed: NamedFeed { name, target }, file, dry_run } => {
            let call = calls::send_feed_file(&name).query(&DryRun { dry_run });
            let result = match file {
                Some(path) => {
                    File::read(&path)
                        .await
                        .map_err(CommandError::Operation)?
                        .send(&client(&target)?, &call)
                        .await?
                }
                None => fetch_with_timeout(&target, call, EXTRA_TIMEOUT).await?,
            };
            report(&target, &result);
            return Ok(());
        }
        FeedCommand::Accept { feed: NamedFeed { name, target }, consent } => {
            let mut result =
                fetch_with_timeout(&target, accept(&name, true), EXTRA_TIMEOUT).await?;
            if !consent.dry_run {
                consent.require(&outcome(&result), "Apply it?")?;
                result = fetch_with_timeout(&target, accept(&name, false), EXTRA_TIMEOUT).await?;
            }
            report(&target, &result);
            return Ok(());
        }
    };
    show(&target, &fetch(&target, call).await?, described);
    Ok(())
}
