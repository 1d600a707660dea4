//! The rules of releases 0.1 to 0.5 as a WebAssembly module. It is built inside the source of release 0.5.
//!
//! Each export reads its input from the host and writes its output to the host. `src/state/sealed/lib.rs` describes them.

extern crate self as cluster;

#[allow(warnings, clippy::pedantic, reason = "it is the source of the release")]
#[path = "../cluster/src/codec/mod.rs"]
mod codec;
#[allow(warnings, clippy::pedantic, reason = "it is the source of the release")]
#[path = "../src/node/replica/command.rs"]
mod command;
#[allow(warnings, clippy::pedantic, reason = "it is the source of the release")]
#[path = "../src/node/replica/convert.rs"]
mod convert;
#[allow(warnings, clippy::pedantic, reason = "it is the source of the release")]
#[path = "../src/node/replica/digest.rs"]
mod digest;

/// The path under which `digest` finds its type.
mod replica {
    pub(crate) mod history {
        pub(crate) type Hash = [u8; 32];
    }
}

use std::cell::RefCell;
use std::error::Error;
use std::io::{self, BufRead, BufReader, BufWriter, Read, Write};

use state::machine::versions::{FIRST, LATEST_KNOWN, format_of};
use state::{Command, Data, Effects, Reply, Stamp, State};

use command::LoggedCommand;
use digest::Digester;

/// The most bytes that cross the boundary at once.
const PIECE_BYTES: usize = 64 << 10;

#[link(wasm_import_module = "host")]
unsafe extern "C" {
    /// Fills memory with input, and returns the number of bytes; 0 at the end.
    fn input(to: *mut u8, length: usize) -> usize;
    /// Takes all of these bytes as output, and returns their number.
    fn output(from: *const u8, length: usize) -> usize;
    /// Ends the module with this text as the error.
    fn fail(from: *const u8, length: usize) -> usize;
}

struct Host;

impl Read for Host {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        // SAFETY: the host writes only within the slice.
        Ok(unsafe { input(to.as_mut_ptr(), to.len()) })
    }
}

impl Write for Host {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        // SAFETY: the host only reads the slice.
        Ok(unsafe { output(bytes.as_ptr(), bytes.len()) })
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn report(error: &str) {
    // SAFETY: the host only reads the slice.
    unsafe { fail(error.as_ptr(), error.len()) };
}

type Outcome = Result<(), Box<dyn Error>>;

struct Replayer {
    /// Empty while `former` is set.
    state: State,
    /// The state of release 0.1, until the first entry of a later release.
    former: Option<former::StateV1>,
    /// True until a snapshot is loaded or an entry is applied.
    is_empty: bool,
    reply: Option<Reply>,
    digester: Digester,
}

thread_local! {
    static REPLAYER: RefCell<Replayer> = {
        std::panic::set_hook(Box::new(|panic| report(&panic.to_string())));
        let (state, digester) = (State::for_replay(), Digester::default());
        RefCell::new(Replayer { state, former: None, is_empty: true, reply: None, digester })
    };
}

fn run(call: impl FnOnce(&mut Replayer, &mut dyn Write) -> Outcome) {
    let mut to = BufWriter::with_capacity(PIECE_BYTES, Host);
    let outcome = REPLAYER.with_borrow_mut(|replayer| call(replayer, &mut to));
    if let Err(error) = outcome.and_then(|()| Ok(to.flush()?)) {
        report(&error.to_string());
    }
}

impl Replayer {
    fn end_former_rules(&mut self) {
        self.is_empty = false;
        if let Some(former) = self.former.take() {
            let data = convert::data(former.data());
            drop(former);
            self.state = State::new(data);
        }
    }

    fn write_effects(&self, mut effects: Effects, to: &mut dyn Write) -> Outcome {
        let now = self.former.as_ref().map_or(self.state.data().now, |former| former.data().now);
        if self.state.before_0_4() {
            effects.confirmed.clear();
        }
        let Effects { movements, bodies, confirmed, dropped, arrived, durable_ms, .. } = effects;
        let bodies: Vec<_> = bodies.into_iter().map(|body| (body.n, body.kept)).collect();
        let confirmed: Vec<_> = (confirmed.into_iter())
            .map(|push| {
                (push.channel, push.sku, push.revision, push.since, push.deadline, push.class)
            })
            .collect();
        let all = (now, movements, bodies, confirmed, dropped, arrived, durable_ms);
        Ok(codec::encode_as(codec::NEWEST_FORMAT, &all, to)?)
    }
}

fn read_state(from: &mut dyn Read) -> Result<Data, Box<dyn Error>> {
    let first: Data = codec::decode_from(from)?;
    if first.versions.in_use() <= FIRST {
        return Ok(first);
    }
    let (mut data, mut bytes): (Data, Vec<u8>) = (codec::decode_from(from)?, Vec::new());
    loop {
        let mut length = [0; 8];
        from.read_exact(&mut length)?;
        bytes.resize(usize::try_from(u64::from_le_bytes(length))?, 0);
        if bytes.is_empty() {
            return Ok(data);
        }
        from.read_exact(&mut bytes)?;
        let is_small = bytes.len() < codec::LIMIT / 16;
        data.add(if is_small { codec::decode(&bytes)? } else { codec::decode_from(&mut &*bytes)? });
    }
}

fn write_state(data: &Data, to: &mut dyn Write) -> Outcome {
    if data.versions.in_use() <= FIRST {
        return Ok(codec::encode_into(data, to)?);
    }
    let format = format_of(data.versions.in_use());
    codec::encode_into(&Data { versions: data.versions.clone(), ..Data::default() }, to)?;
    codec::encode_as(format, &data.without_chunks(), to)?;
    Ok(codec::encode_chunks(format, data.chunks(), to)?)
}

#[unsafe(no_mangle)]
extern "C" fn load() {
    run(|this, _| {
        let mut from = BufReader::with_capacity(PIECE_BYTES, Host);
        this.is_empty = false;
        if from.fill_buf()?.first() == Some(&codec::LEGACY_FORMAT) {
            this.former = Some(former::StateV1::new(codec::decode_from(&mut from)?));
        } else {
            this.state = State::new(read_state(&mut from)?);
        }
        Ok(())
    });
}

#[unsafe(no_mangle)]
extern "C" fn apply(index: u64, now: u64) {
    run(|this, to| {
        let mut bytes = Vec::new();
        Host.read_to_end(&mut bytes)?;
        if codec::format_of(&bytes)? != codec::LEGACY_FORMAT {
            this.end_former_rules();
            let command = LoggedCommand::read(&bytes)?;
            let (reply, effects) = command.apply(&mut this.state, Stamp { index, now });
            this.reply = Some(reply);
            return this.write_effects(effects, to);
        }
        if std::mem::take(&mut this.is_empty) {
            this.former = Some(former::StateV1::default());
        }
        let former = this.former.as_mut();
        let former = former.ok_or("it is of release 0.1, and the entries before it are not")?;
        let (_, effects) = former.apply(former::StampV1 { index, now }, codec::decode(&bytes)?);
        this.write_effects(convert::effects(effects), to)
    });
}

#[unsafe(no_mangle)]
extern "C" fn migrate(index: u64) {
    run(|this, to| {
        this.end_former_rules();
        if !this.state.before_0_5() {
            return Ok(());
        }
        // No time passes: the timers of the old rules would put sold units back on sale.
        let stamp = Stamp { index, now: this.state.data().now };
        let (_, effects) = this.state.apply(stamp, Command::UseVersion(LATEST_KNOWN));
        this.write_effects(effects, to)
    });
}

#[unsafe(no_mangle)]
extern "C" fn save() {
    run(|this, to| match &this.former {
        Some(former) => Ok(codec::encode_legacy(former.data(), to)?),
        None => write_state(this.state.data(), to),
    });
}

#[unsafe(no_mangle)]
extern "C" fn export() {
    run(|this, to| match &this.former {
        Some(former) => write_state(&convert::data(former.data()), to),
        None => write_state(this.state.data(), to),
    });
}

#[unsafe(no_mangle)]
extern "C" fn outline() {
    run(|this, to| {
        let converted = this.former.as_ref().map(former::StateV1::data).map(|data| {
            let mut small = former::DataV1::default();
            (small.now, small.seeded) = (data.now, data.seeded);
            (small.channels, small.former) = (data.channels.clone(), data.former.clone());
            convert::data(&small)
        });
        let data = converted.as_ref().unwrap_or(this.state.data());
        let outline = Data {
            now: data.now,
            seeded: data.seeded,
            channels: data.channels.clone(),
            removed_channels: data.removed_channels.clone(),
            versions: data.versions.clone(),
            connections: data.connections.clone(),
            identity: data.identity.clone(),
            trust: data.trust.clone(),
            people: data.people.clone(),
            settings: data.settings.clone(),
            credentials: data.credentials.clone(),
            ..Data::default()
        };
        Ok(codec::encode_as(codec::NEWEST_FORMAT, &outline, to)?)
    });
}

#[unsafe(no_mangle)]
extern "C" fn reply() {
    run(|this, to| Ok(to.write_all(&this.reply.as_ref().map(codec::encode).unwrap_or_default())?));
}

#[unsafe(no_mangle)]
extern "C" fn digest() {
    run(|this, to| {
        let mut chain = [0; 32];
        Host.read_exact(&mut chain)?;
        Ok(to.write_all(&this.digester.digest(this.state.data(), &chain, 0))?)
    });
}

#[unsafe(no_mangle)]
extern "C" fn parts() {
    run(|this, to| Ok(codec::encode_into(&digest::of_parts(this.state.data()), to)?));
}
