//! The state of an earlier release, until the *switch*: the first log entry of this release.
//!
//! The release that wrote an entry replays it, in its [`sealed`] module. Nodes of different releases refuse each other, so no
//! old entry follows the switch, and all nodes switch at the same index. A module is slow, so it starts only for an old
//! entry, or for a state that needs the migrations of its release.

use std::fs::File;
use std::io::{self, BufWriter, Read, Seek, Write};
use std::path::{Path, PathBuf};
use std::time::Instant;

use cluster::{CommittedCommand, Halt, codec};
use sealed::{Call, MEMORY_BYTES_MAX, PROGRESS_EVERY, Release, ReplayError, Replayer};
use state::command::reply::{BodyToKeep, Confirmed};
use state::{Data, Effects, Millis};

use super::saved;
use crate::planted::{self, Bug};

/// The most bytes of a snapshot and the log after it that a module is given. A state takes 3.5 times its bytes there.
const INPUT_BYTES_MAX: u64 = 900 << 20;

/// Fails with instructions for the operator if a data directory needs a module, and is too large for it. `format` is
/// the format of the directory's release.
pub fn check_fits(format: u8, snapshot_bytes: u64, tail_bytes: u64) -> Result<(), String> {
    let Some(Release { name, format: newest, .. }) = Release::of_format(format) else {
        return Ok(());
    };
    let bytes_max = if planted::has(Bug::SmallReplay) { 1_000 } else { INPUT_BYTES_MAX };
    let bytes = snapshot_bytes.saturating_add(tail_bytes);
    if bytes <= bytes_max || (tail_bytes == 0 && format == *newest) {
        return Ok(());
    }
    Err(format!(
        "its snapshot and the log after it have {bytes} bytes, and this release can replay {bytes_max}. Nothing was changed. \
         Start release {name} again, pause the traffic, stop it cleanly, and upgrade. If the other members are upgraded and \
         have a leader, move `raft` and `state` out of the data directory instead"
    ))
}

/// The effects of one old entry, or of a migration.
pub(super) struct Step {
    pub(super) index: u64,
    pub(super) now: Millis,
    pub(super) effects: Effects,
}

impl Step {
    fn decode(index: u64, mut bytes: &[u8]) -> Result<Self, Halt> {
        let (now, movements, bodies, confirmed, dropped, arrived, durable_ms): (
            _,
            _,
            Vec<_>,
            Vec<_>,
            _,
            _,
            _,
        ) = codec::decode_from(&mut bytes).map_err(|error| Halt(error.to_string()))?;
        let push = |(channel, sku, revision, since, deadline, class)| Confirmed {
            channel,
            sku,
            revision,
            since,
            deadline,
            class,
        };
        let effects = Effects {
            movements,
            bodies: bodies.into_iter().map(|(n, kept)| BodyToKeep { n, kept }).collect(),
            confirmed: confirmed.into_iter().map(push).collect(),
            dropped,
            arrived,
            durable_ms,
            ..Effects::default()
        };
        Ok(Self { index, now, effects })
    }
}

/// Where an old state is.
enum Place {
    /// No command was applied yet.
    Nowhere,
    /// In an unnamed file, in the format of its snapshot.
    File(File),
    Module(Box<Replayer>),
}

/// The state of an earlier release.
pub(super) struct OldState {
    /// The directory for unnamed files.
    dir: PathBuf,
    place: Place,
    /// The release whose module reads the state; `None` before the first command.
    release: Option<&'static Release>,
    /// True if the state is known to need none of the migrations of `release`.
    is_migrated: bool,
    /// True if the state has changed since it was last returned as a whole.
    has_changed: bool,
    logged: Instant,
}

impl OldState {
    /// The state before the first entry of a log.
    pub(super) fn empty(dir: &Path) -> Self {
        let (dir, place, logged) = (dir.into(), Place::Nowhere, Instant::now());
        Self { dir, place, release: None, is_migrated: true, has_changed: false, logged }
    }

    /// Reads the state in an old snapshot, which begins with `format`. Returns its data too.
    pub(super) fn read(dir: &Path, format: u8, from: &mut dyn Read) -> Result<(Self, Data), Halt> {
        let mut file = spool(dir, |to| Ok(io::copy(from, to).map(drop)?))?;
        let mut old = Self::empty(dir);
        if format == codec::FIRST_FORMAT {
            (old.place, old.release) = (Place::File(file), Release::of_format(format));
            let data = old.export()?;
            return Ok((old, data));
        }
        let (data, format) = saved::read(&mut file, Data::add)?;
        (old.place, old.release) = (Place::File(file), Release::of_format(format));
        old.is_migrated = old.release.is_none_or(|release| release.format == format);
        Ok((old, data))
    }

    /// Returns true before the first command.
    pub(super) const fn is_empty(&self) -> bool {
        self.release.is_none()
    }

    #[cfg(test)]
    pub(super) const fn has_module(&self) -> bool {
        matches!(self.place, Place::Module(_))
    }

    /// Returns true if the data that was last returned is up to date and migrated, so that this release's rules can use
    /// it.
    pub(super) const fn is_ready(&self) -> bool {
        self.is_migrated && !self.has_changed
    }

    /// Applies an entry of an earlier release. Nobody waits for its reply, because the process that proposed it has ended.
    pub(super) fn apply(
        &mut self,
        release: &'static Release,
        entry: &CommittedCommand<'_>,
        steps: &mut Vec<Step>,
    ) -> Result<(), Halt> {
        let CommittedCommand { index, at_ms, command } = *entry;
        if self.release.is_some_and(|earlier| earlier.format < release.format) {
            steps.extend(self.migrate(index.saturating_sub(1))?);
            self.place = Place::File(self.save()?);
        }
        self.release = Some(release);
        let effects = self.replayer()?.ask(Call::Apply { index, at_ms }, command);
        let effects = effects.map_err(|error| failed(&format!("log entry {index}"), &error))?;
        steps.push(Step::decode(index, &effects)?);
        self.has_changed = true;
        if self.logged.elapsed() >= PROGRESS_EVERY {
            tracing::info!(index, "replaying the log of an earlier release");
            self.logged = Instant::now();
        }
        Ok(())
    }

    /// Runs the migrations that the state lacks, at a log index that no command has.
    pub(super) fn migrate(&mut self, index: u64) -> Result<Option<Step>, Halt> {
        if self.is_ready() {
            return Ok(None);
        }
        let effects = self.replayer()?.ask(Call::Migrate { index }, &[]);
        let effects = effects.map_err(|error| failed("the migration", &error))?;
        self.is_migrated = true;
        self.has_changed |= !effects.is_empty();
        (!effects.is_empty()).then(|| Step::decode(index, &effects)).transpose()
    }

    /// The small part of the data: see [`Call::Outline`].
    pub(super) fn outline(&mut self) -> Result<Data, Halt> {
        let bytes = self.replayer()?.ask(Call::Outline, &[]);
        let bytes = bytes.map_err(|error| failed("the state", &error))?;
        codec::decode_from(&mut bytes.as_slice()).map_err(|error| saved::unreadable(&error))
    }

    /// The whole data, if it has changed since it was last returned. This is slow.
    pub(super) fn changed_data(&mut self) -> Result<Option<Data>, Halt> {
        self.has_changed.then(|| self.export()).transpose()
    }

    fn export(&mut self) -> Result<Data, Halt> {
        let (data, format) = saved::read(&mut self.write(Call::Export)?, Data::add)?;
        self.is_migrated = self.release.is_none_or(|release| release.format == format);
        self.has_changed = false;
        Ok(data)
    }

    /// Writes the state to a new file, as a snapshot of its release has it. This may be slow.
    pub(super) fn save(&mut self) -> Result<File, Halt> {
        let Place::File(file) = &mut self.place else { return self.write(Call::Save) };
        file.rewind()?;
        spool(&self.dir, |to| Ok(io::copy(file, to).map(drop)?))
    }

    fn write(&mut self, call: Call) -> Result<File, Halt> {
        let dir = self.dir.clone();
        let replayer = self.replayer()?;
        spool(&dir, |to| {
            replayer.call(call, &mut io::empty(), to).map_err(|error| failed("the state", &error))
        })
    }

    /// The module, which starts at the first call.
    pub(super) fn replayer(&mut self) -> Result<&mut Replayer, Halt> {
        if let (Some(release), Place::Nowhere | Place::File(_)) = (self.release, &self.place) {
            tracing::info!(release = release.name, "replaying data by the rules of its release");
            let started = Replayer::start(release, MEMORY_BYTES_MAX).and_then(|mut replayer| {
                if let Place::File(file) = &mut self.place {
                    file.rewind()?;
                    replayer.call(Call::Load, file, &mut io::sink())?;
                }
                Ok(replayer)
            });
            let replayer = started.map_err(|error| failed("the snapshot", &error))?;
            self.place = Place::Module(Box::new(replayer));
        }
        match &mut self.place {
            Place::Module(replayer) => Ok(replayer),
            Place::Nowhere | Place::File(_) => Err(Halt("no release has written a state".into())),
        }
    }
}

/// Returns an error unless a stream has a state of release 0.1, which only a module reads.
pub(super) fn check_first_format(from: &mut dyn Read) -> Result<(), Halt> {
    let release = Release::of_format(codec::FIRST_FORMAT);
    let release = release.ok_or_else(|| Halt("no release reads the first format".into()))?;
    Replayer::start(release, MEMORY_BYTES_MAX)
        .and_then(|mut replayer| replayer.call(Call::Load, from, &mut io::sink()))
        .map_err(|error| failed("the snapshot", &error))
}

/// Fills an unnamed file, and returns it for reading. A kill leaves nothing behind.
fn spool(dir: &Path, write: impl FnOnce(&mut dyn Write) -> Result<(), Halt>) -> Result<File, Halt> {
    let mut to = BufWriter::new(tempfile::tempfile_in(dir)?);
    write(&mut to)?;
    let mut file = to.into_inner().map_err(io::IntoInnerError::into_error)?;
    file.rewind()?;
    Ok(file)
}

fn failed(what: &str, error: &ReplayError) -> Halt {
    let next_step = match error {
        ReplayError::TooLarge => ". Follow the section Replay of docs/operate/upgrade.md",
        _ => "",
    };
    Halt(format!("{what} cannot be replayed by the rules of its release: {error}{next_step}"))
}
