//! The replicated state: applying commands is deterministic and never fails, whatever the log contains.

use state::command::{Command, InPlace};
use state::machine::invariant;
use state::{Millis, Stamp, State};

use crate::codec;

/// Decodes commands with their times like log entries, and applies them.
pub(crate) fn command(input: &[u8]) {
    let Ok(log) = codec::decode::<Vec<(Millis, Command)>>(input) else { return };
    let bytes = codec::encode(&log);
    let again: Vec<(Millis, Command)> = codec::decode(&bytes).expect("it was encoded here");
    assert_eq!(log, again, "bytes that were written are read as something else");
    replay(log);
}

/// Applies a log on two nodes. One of them reads segments in place, and is restored from a snapshot after each command.
fn replay(log: Vec<(Millis, Command)>) {
    let (mut one, mut other) = (State::current(), State::current());
    for (index, (now, command)) in (1..).zip(log) {
        let stamp = Stamp { index, now };
        let result = if matches!(command, Command::Segment(_)) {
            let entry = codec::encode(&command);
            let InPlace::Segment(segment) = codec::decode(&entry).expect("it was encoded here");
            other.apply_in_place(stamp, segment)
        } else {
            other.apply(stamp, command.clone())
        };
        assert_eq!(one.apply(stamp, command), result, "two nodes answer differently");
        let snapshot = codec::encode(other.data());
        other = State::new(codec::decode(&snapshot).expect("it was encoded here"));
        assert_eq!(one.data(), other.data(), "two nodes differ");
        let sound = invariant::lists_are_derived(&one);
        if let Err(reason) = sound.and_then(|()| invariant::queue_is_sound(one.data())) {
            panic!("{reason}");
        }
    }
}
