//! Books the file of a feed, or holds it if its change is large.

use std::io::{Read as _, Write as _};

use axum::body::Bytes;
use flate2::Compression;
use flate2::read::DeflateDecoder;
use flate2::write::DeflateEncoder;
use state::changes::{FeedEvent, FeedSettings, FeedSource, HeldFile, HeldLevels, StockFeed};
use state::{Data, Key};

use super::{commit_event, find_feed};
use crate::run::Import;
use crate::stock;
use connectors::key;
use context::{AdminApi, Problem};
use inventory::feeds::last_change;
use runtime::clock::{now_ms, parse_rfc3339, rfc3339};
use schema::changes::{ImportQuery, Imported, StockImportQuery};
use schema::feeds::{FeedOutcome, FeedResult};

/// Compressed bytes of a file that is held. It must fit into one command.
const HELD_BYTES_MAX: usize = 7 << 20;

pub(super) struct FeedFile {
    pub(super) bytes: Bytes,
    /// When its levels were taken, if its source says so.
    pub(super) counted_at: Option<String>,
}

/// Waits until the node has room for a file of the feed.
pub(super) async fn import(
    admin: &AdminApi,
    name: &str,
    feed: &StockFeed,
    dry_run: bool,
    token: Option<String>,
) -> Result<Import, Problem> {
    let query = ImportQuery {
        name: Some(name.into()),
        dry_run,
        unless_large: !feed.settings.is_trusted,
        differences: None,
    };
    let mut import = Import::new(admin, query, token).await?;
    import.feed = Some(name.into());
    Ok(import)
}

async fn import_file(
    import: Import,
    settings: FeedSettings,
    file: FeedFile,
    digest: Key,
) -> Result<Imported, Problem> {
    let places = serde_urlencoded::from_str(&settings.reading).unwrap_or_default();
    let upload = import
        .open(file.bytes, serde_urlencoded::from_str(&settings.reading).unwrap_or_default())
        .await?;
    let options = StockImportQuery { counted_at: file.counted_at, skip_bad: true, list: false };
    let plan = move |data: &Data| {
        let mut plan = stock::plan(data, &upload, &places, &options, Some(&settings))?;
        plan.digest = digest;
        Ok(plan)
    };
    import.run(plan).await
}

fn recorded_event(imported: &Imported) -> FeedEvent {
    let wrong = imported.bad + imported.refused;
    let describe = |first| format!("rows of its last file were left out: {wrong}. {first}");
    FeedEvent::Booked(imported.faults.first().map(describe))
}

fn result(status: FeedOutcome, import: Option<Imported>) -> FeedResult {
    FeedResult { status: status.into(), import }
}

/// Applies or holds a file, and records the outcome at its feed: also that there is none, or that it cannot be read.
pub(super) async fn take(
    admin: &AdminApi,
    import: Import,
    feed: &StockFeed,
    file: Result<FeedFile, Problem>,
    dry_run: bool,
) -> Result<FeedResult, Problem> {
    let name = import.feed.clone().unwrap_or_default();
    let taken = match file {
        Ok(file) => decide(admin, import, feed, file, dry_run).await,
        Err(problem) => Err(problem),
    };
    let (event, outcome) = match taken {
        Ok((event, result)) => (event, Ok(result)),
        Err(problem) => (FeedEvent::Failed(problem.detail().replace('\n', "; ")), Err(problem)),
    };
    if !dry_run {
        commit_event(admin, &name, event).await?;
    }
    outcome
}

async fn decide(
    admin: &AdminApi,
    import: Import,
    feed: &StockFeed,
    file: FeedFile,
    dry_run: bool,
) -> Result<(FeedEvent, FeedResult), Problem> {
    let (name, came, content) =
        (import.feed.clone().unwrap_or_default(), now_ms(), key(&file.bytes));
    let time = file.counted_at.clone().unwrap_or_else(|| rfc3339(came));
    // An upload states the current levels, even if they equal those of an hour ago. An unchanged file at a URL may just
    // be stale.
    let is_sent = matches!(feed.settings.source, FeedSource::Upload(_));
    let reported = if is_sent || file.counted_at.is_some() { time.as_bytes() } else { &[] };
    let digest = key(&[&content[..], reported, &feed.since.to_be_bytes()].concat());
    let is_recorded = last_change(admin.read().state().data(), &name)
        .is_some_and(|(_, last)| last.header.digest == digest && last.is_finished());
    if !dry_run && (is_recorded || feed.digest == Some(content)) {
        return Ok((FeedEvent::Same, result(FeedOutcome::Same, None)));
    }
    let bytes = file.bytes.clone();
    let imported = import_file(import, feed.settings.clone(), file, digest).await?;
    if dry_run || !imported.dry_run {
        return Ok((
            recorded_event(&imported),
            result(
                if dry_run { FeedOutcome::Previewed } else { FeedOutcome::Booked },
                Some(imported),
            ),
        ));
    }
    let reason = imported
        .preview
        .iter()
        .flat_map(|preview| preview.large.clone())
        .collect::<Vec<_>>()
        .join("; ");
    let packed = runtime::task::blocking(move || {
        let mut encoder = DeflateEncoder::new(Vec::new(), Compression::default());
        encoder.write_all(&bytes).and_then(|()| encoder.finish())
    });
    let Some(packed) =
        packed.await.ok().and_then(Result::ok).filter(|packed| packed.len() <= HELD_BYTES_MAX)
    else {
        let reason = format!(
            "its file is implausible, and too large to be held: {reason}. If it is right, import it by hand"
        );
        return Err(Problem::too_large(reason));
    };
    let held = HeldLevels { at: parse_rfc3339(&time).unwrap_or(came), reason };
    Ok((
        FeedEvent::Held { digest: content, held, file: HeldFile(packed) },
        result(FeedOutcome::Held, Some(imported)),
    ))
}

/// Applies the file that is held.
pub(super) async fn accept(
    admin: &AdminApi,
    name: &str,
    dry_run: bool,
    token: Option<String>,
) -> Result<FeedResult, Problem> {
    let mut feed = find_feed(admin, name)?;
    let packed = admin.read().state().data().changes.held_file(name).cloned();
    let Some((held, HeldFile(packed))) = feed.held.take().zip(packed) else {
        return Err(Problem::missing(format!("the feed {name:?} has no file that is held")));
    };
    feed.settings.is_trusted = true;
    let import = import(admin, name, &feed, dry_run, token).await?;
    let digest = key(&[&packed[..], &held.at.to_be_bytes()].concat());
    let unpacked = runtime::task::blocking(move || {
        let mut bytes = Vec::new();
        DeflateDecoder::new(packed.as_slice()).read_to_end(&mut bytes).map(|_| Bytes::from(bytes))
    });
    let bytes = unpacked.await.map_err(std::io::Error::other).flatten();
    let bytes = bytes.map_err(|error| Problem::internal(error.to_string()))?;
    let imported = import_file(
        import,
        feed.settings,
        FeedFile { bytes, counted_at: Some(rfc3339(held.at)) },
        digest,
    )
    .await?;
    if !dry_run {
        commit_event(admin, name, recorded_event(&imported)).await?;
    }
    Ok(result(if dry_run { FeedOutcome::Previewed } else { FeedOutcome::Booked }, Some(imported)))
}
