//! The rules of earlier releases, as WebAssembly modules that an interpreter runs.
//!
//! Today's rules would give an old log other results, so the release that wrote a log replays it. A module is built once
//! from its release's commit, by `make seal`. Its folder holds the wrapper, the commit, the compiler and the checksum.
//!
//! A module holds one state. Each [`Call`] reads one stream and writes another, in pieces. This crate does not understand them.
#![forbid(unsafe_code)]

use std::io::{self, Read, Write};
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use wasmi::{
    CompilationMode, Config, Engine, Instance, Linker, Memory, Module, ResumableCall, Store,
    StoreLimits, StoreLimitsBuilder, TrapCode, Val,
};

/// The most memory of a module, which has addresses of 32 bits.
pub const MEMORY_BYTES_MAX: usize = 4000 << 20;
/// The time between two log lines about a long call.
pub const PROGRESS_EVERY: Duration = Duration::from_secs(5);

/// The sealed releases, oldest first.
static RELEASES: [Release; 1] = [Release::new("0.5", 5, include_bytes!("0.5/module.wasm.gz"))];

/// A sealed release. Its module also replays the logs of the releases since the previous sealed one.
pub struct Release {
    /// Its version, such as `0.5`.
    pub name: &'static str,
    /// The newest format that it writes.
    pub format: u8,
    compressed: &'static [u8],
    module: OnceLock<Module>,
}

impl Release {
    const fn new(name: &'static str, format: u8, compressed: &'static [u8]) -> Self {
        Self { name, format, compressed, module: OnceLock::new() }
    }

    /// The release that replays a format; `None` for the format of this release.
    #[must_use]
    pub fn of_format(format: u8) -> Option<&'static Self> {
        RELEASES.iter().find(|release| format <= release.format)
    }

    fn unpack(&self) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        flate2::read::GzDecoder::new(self.compressed).read_to_end(&mut bytes)?;
        Ok(bytes)
    }

    fn module(&self) -> Result<&Module, ReplayError> {
        if let Some(module) = self.module.get() {
            return Ok(module);
        }
        let engine = Engine::new(Config::default().compilation_mode(CompilationMode::Lazy));
        let module = Module::new(&engine, self.unpack()?)?;
        Ok(self.module.get_or_init(|| module))
    }
}

/// A function of a module. States have the form that a snapshot has, and all values the encoding of the module's release.
#[derive(Clone, Copy, Debug)]
pub enum Call {
    /// Reads a state. Without this call, the module begins with an empty one.
    Load,
    /// Reads the command of a log entry, applies it, and writes its effects.
    Apply {
        /// The entry's log index.
        index: u64,
        /// Its time.
        at_ms: u64,
    },
    /// Migrates the state to the module's release, and writes the effects. Writes nothing if no migration was due.
    Migrate {
        /// A log index that no command has.
        index: u64,
    },
    /// Writes the state for a later [`Load`](Self::Load).
    Save,
    /// Writes the state for the decoders of later releases. Only a state of release 0.1 needs a conversion for that.
    Export,
    /// Writes data that has only the cluster's id, trust, settings, people and channels.
    Outline,
    /// For tests: writes the reply to the last command.
    Reply,
    /// For tests: reads the hash of the newest movement, and writes the state's digest.
    Digest,
    /// For tests: writes the digests that `cluster verify` compares.
    Parts,
}

impl Call {
    /// The name of the export, and its arguments.
    fn export(self) -> (&'static str, Vec<u64>) {
        match self {
            Self::Load => ("load", vec![]),
            Self::Apply { index, at_ms } => ("apply", vec![index, at_ms]),
            Self::Migrate { index } => ("migrate", vec![index]),
            Self::Save => ("save", vec![]),
            Self::Export => ("export", vec![]),
            Self::Outline => ("outline", vec![]),
            Self::Reply => ("reply", vec![]),
            Self::Digest => ("digest", vec![]),
            Self::Parts => ("parts", vec![]),
        }
    }
}

/// Why a call failed. The module must not be used again.
#[derive(Debug, thiserror::Error)]
pub enum ReplayError {
    /// The state needs more memory than the module may have, or than the machine has.
    #[error("the state does not fit into the memory of the replay")]
    TooLarge,
    /// The module refused its input, or panicked.
    #[error("{0}")]
    Refused(String),
    /// The interpreter failed.
    #[error(transparent)]
    Interpreter(wasmi::Error),
    /// A stream failed.
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl From<wasmi::Error> for ReplayError {
    fn from(error: wasmi::Error) -> Self {
        match error.as_trap_code() {
            Some(TrapCode::GrowthOperationLimited) => Self::TooLarge,
            _ => Self::Interpreter(error),
        }
    }
}

/// The functions that a module imports. Each names a range of its memory, and returns a number of bytes.
#[derive(Clone, Copy, Debug)]
enum Import {
    Input,
    Output,
    Fail,
}

/// Suspends a module until an import is served. So the streams of a call can be borrowed.
#[derive(Clone, Copy, Debug, thiserror::Error)]
#[error("the module asks for {import:?} of {length} bytes at {start}")]
struct Request {
    import: Import,
    start: u32,
    length: u32,
}

impl wasmi::errors::HostError for Request {}

/// A running module.
pub struct Replayer {
    store: Store<StoreLimits>,
    instance: Instance,
    memory: Memory,
}

impl Replayer {
    /// Starts the module of a release.
    pub fn start(release: &Release, memory_bytes_max: usize) -> Result<Self, ReplayError> {
        let module = release.module()?;
        let limits = StoreLimitsBuilder::new().memory_size(memory_bytes_max);
        let mut store = Store::new(module.engine(), limits.trap_on_grow_failure(true).build());
        store.limiter(|limits| limits);
        let mut linker = Linker::new(module.engine());
        let imports =
            [("input", Import::Input), ("output", Import::Output), ("fail", Import::Fail)];
        for (name, import) in imports {
            let suspend = move |start: u32, length: u32| -> Result<u32, wasmi::Error> {
                Err(wasmi::Error::host(Request { import, start, length }))
            };
            linker.func_wrap("host", name, suspend).map_err(wasmi::Error::from)?;
        }
        let instance = linker.instantiate_and_start(&mut store, module)?;
        let memory = instance.get_memory(&store, "memory").ok_or_else(|| lacks("memory"))?;
        Ok(Self { store, instance, memory })
    }

    /// Calls the module, and returns its whole output.
    pub fn ask(&mut self, call: Call, mut input: &[u8]) -> Result<Vec<u8>, ReplayError> {
        let mut output = Vec::new();
        self.call(call, &mut input, &mut output).map(|()| output)
    }

    /// Calls the module with streams.
    pub fn call(
        &mut self,
        call: Call,
        input: &mut dyn Read,
        output: &mut dyn Write,
    ) -> Result<(), ReplayError> {
        let (name, arguments) = call.export();
        let function = self.instance.get_func(&self.store, name).ok_or_else(|| lacks(name))?;
        let arguments: Vec<Val> = arguments.iter().map(|n| Val::I64(n.cast_signed())).collect();
        let (mut bytes, mut logged) = (0_usize, Instant::now());
        let mut step = function.call_resumable(&mut self.store, &arguments, &mut [])?;
        while let ResumableCall::HostTrap(suspended) = step {
            let Some(&request) = suspended.host_error().downcast_ref::<Request>() else {
                return Err(suspended.into_host_error().into());
            };
            let moved = self.serve(request, input, output)?;
            bytes += moved;
            if logged.elapsed() >= PROGRESS_EVERY {
                tracing::info!(step = name, megabytes = bytes >> 20, "converting earlier data");
                logged = Instant::now();
            }
            let moved = u32::try_from(moved).map_err(io::Error::other)?.cast_signed();
            step = suspended.resume(&mut self.store, &[Val::I32(moved)], &mut [])?;
        }
        Ok(())
    }

    fn serve(
        &mut self,
        Request { import, start, length }: Request,
        input: &mut dyn Read,
        output: &mut dyn Write,
    ) -> Result<usize, ReplayError> {
        let [start, length] = [start, length].map(|n| usize::try_from(n).unwrap_or(usize::MAX));
        let range =
            self.memory.data_mut(&mut self.store).get_mut(start..start.saturating_add(length));
        let range = range.ok_or_else(|| lacks("the range that it names"))?;
        match import {
            Import::Input => Ok(input.read(range)?),
            Import::Output => Ok(output.write_all(range).map(|()| length)?),
            Import::Fail => Err(ReplayError::Refused(String::from_utf8_lossy(range).into_owned())),
        }
    }
}

fn lacks(what: &str) -> ReplayError {
    ReplayError::Refused(format!("the module lacks {what}"))
}

#[cfg(test)]
mod tests {
    use sha2::{Digest, Sha256};

    use super::*;

    // `make seal` proves that the source gives the recorded checksum, and nobody can read the module itself.
    #[test]
    fn each_module_has_its_recorded_checksum() {
        for release in &RELEASES {
            let file = format!("{}/{}/release", env!("CARGO_MANIFEST_DIR"), release.name);
            let line = format!("sha256={}", hex::encode(Sha256::digest(release.unpack().unwrap())));
            assert!(std::fs::read_to_string(file).unwrap().lines().any(|found| found == line));
        }
    }

    // The operator must learn that the size is the cause, and not suspect damage.
    #[test]
    fn a_module_without_room_says_so() {
        let apply = Call::Apply { index: 1, at_ms: 1 };
        let mut replayer = Replayer::start(&RELEASES[0], 16 << 20).unwrap();
        let refused = replayer.ask(apply, &vec![2; 16 << 20]);
        assert!(matches!(refused, Err(ReplayError::TooLarge)), "{refused:?}");
    }

    #[test]
    fn a_module_refuses_what_it_cannot_read() {
        for call in [Call::Load, Call::Apply { index: 1, at_ms: 1 }] {
            for input in [&[][..], &[1, 0xff], &[5, 0xff], &[99]] {
                let mut replayer = Replayer::start(&RELEASES[0], MEMORY_BYTES_MAX).unwrap();
                let refused = replayer.ask(call, input);
                assert!(matches!(refused, Err(ReplayError::Refused(_))), "{input:?}: {refused:?}");
            }
        }
    }
}
