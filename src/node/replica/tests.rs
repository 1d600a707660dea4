use std::fs;
use std::sync::mpsc;

use tempfile::tempdir;

use super::*;

fn open(dir: &Path) -> Replica {
    Replica::open(dir, Arc::new(NodeMetrics::new())).unwrap()
}

// Half of a history is a damaged one. A node that is killed while it removes a history would never start again.
#[test]
fn a_history_is_removed_at_once_whenever_the_node_is_killed() {
    const FILES: usize = 3_000;
    let dir = tempdir().unwrap();
    let replica = open(dir.path());
    let old = generation_dir(dir.path(), 7);
    fs::create_dir(&old).unwrap();
    for file in 0..FILES {
        fs::write(old.join(file.to_string()), b"").unwrap();
    }
    let (looks, looked) = mpsc::channel();
    let watching = std::thread::spawn(move || {
        loop {
            let files = fs::read_dir(&old).map_or(0, Iterator::count);
            let _ = looks.send(());
            // The directory may have been renamed since it was listed.
            if !old.exists() {
                return None;
            }
            if files < FILES {
                return Some(files);
            }
        }
    });
    looked.recv().unwrap();
    replica.shelf.remove_all_but(1).unwrap();
    assert_eq!(watching.join().unwrap(), None, "so much was left under its name");

    fs::create_dir(dir.path().join("gone.3")).unwrap();
    fs::write(dir.path().join("gone.3/snap.1"), b"half").unwrap();
    drop(replica);
    drop(open(dir.path()));
    let names = fs::read_dir(dir.path()).unwrap().map(|entry| entry.unwrap().file_name());
    assert_eq!(names.collect::<Vec<_>>(), ["history.1"]);
}

// A snapshot is built beside all other work. If a newer one from a peer arrives first, the node must not stop.
#[test]
fn a_snapshot_is_built_to_its_end_though_another_is_installed() {
    let dir = tempdir().unwrap();
    let mut replica = open(dir.path());
    let building = replica.snapshot();
    let (mut own, mut sent, mut local) = (Vec::new(), Vec::new(), Vec::new());
    replica.snapshot().write(&mut own).unwrap();
    let transfer = replica.transfer();
    transfer.export(&mut own.as_slice(), &mut sent).unwrap();
    transfer.import(&mut sent.as_slice(), &mut local).unwrap();
    let swap = replica.restore(&mut local.as_slice()).unwrap();
    swap(&mut replica);
    assert!(!generation_dir(dir.path(), 1).exists());
    building.write(&mut Vec::new()).unwrap();
}

// A faulty writer gives its backup a valid checksum. If that passed the scan, it would push a good backup out.
#[test]
fn a_scan_refuses_what_a_restore_refuses() {
    let transfer_form = |chain: Hash, key: &[u8], saved: &[u8]| {
        let mut bytes: Vec<u8> = Vec::new();
        codec::encode_into(&StateHeader { generation: 1, chain, index: 0 }, &mut bytes).unwrap();
        for record in [Some((key.to_vec(), vec![0xff_u8])), None] {
            codec::encode_into(&record, &mut bytes).unwrap();
        }
        bytes.extend_from_slice(saved);
        bytes
    };
    let mut whole = Vec::<u8>::new();
    saved::write(&Data::default(), &mut whole).unwrap();
    let too_new = [&[codec::FORMAT + 1], &whole[1..]].concat();
    // The state ends with a chunk length of 0, in 8 bytes.
    let (cut, end) = whole.split_at(whole.len() - 8);
    let bad_chunk = [cut, 1_u64.to_le_bytes().as_slice(), b"?".as_slice(), end].concat();
    let (empty, movements, arrivals) = (Hash::default(), [1_u8; 9], [3_u8; 9]);
    for (defect, bytes) in [
        ("none", transfer_form(empty, &arrivals, &whole)),
        ("lost movements", transfer_form([7; 32], &arrivals, &whole)),
        ("unreadable movements", transfer_form(empty, &movements, &whole)),
        ("a foreign record", transfer_form(empty, b"other", &whole)),
        ("a later version", transfer_form(empty, &arrivals, &too_new)),
        ("a cut state of release 0.1", transfer_form(empty, &arrivals, &[1, 0])),
        ("a cut state", transfer_form(empty, &arrivals, cut)),
        ("an unreadable chunk", transfer_form(empty, &arrivals, &bad_chunk)),
    ] {
        let dir = tempdir().unwrap();
        let (replica, mut local) = (open(dir.path()), Vec::<u8>::new());
        let restores = replica.transfer().import(&mut bytes.as_slice(), &mut local).is_ok()
            && replica.restore(&mut local.as_slice()).is_ok();
        assert_eq!(restores, defect == "none", "{defect}");
        assert_eq!(scan(&mut bytes.as_slice()).is_ok(), restores, "{defect}");
    }
}

/// A tick as an earlier release wrote it.
fn old_tick(format: u8) -> Vec<u8> {
    vec![format, 9]
}

fn apply(replica: &mut Replica, index: u64, command: &[u8]) -> Result<(), String> {
    let applied = replica.apply(&[CommittedCommand { index, at_ms: index, command }]);
    applied.map(drop).map_err(|halt| halt.0)
}

// Such an entry can only come from a node that was not upgraded. Both rules may be wrong for it.
#[test]
fn an_old_entry_behind_a_later_one_stops_the_node() {
    for (first, second, cause) in [
        (codec::encode(&Command::Tick), old_tick(1), "log entry 2 is of an earlier release"),
        (codec::encode(&Command::Tick), old_tick(5), "log entry 2 is of an earlier release"),
        (old_tick(2), old_tick(1), "it is of release 0.1"),
        // The migration needs the index that a new leader's own entry has.
        (old_tick(2), codec::encode(&Command::Tick), "log entry 2 follows one of another release"),
        (old_tick(2), old_tick(codec::FORMAT + 1), "log entry 2 cannot be read"),
    ] {
        let dir = tempdir().unwrap();
        let mut replica = open(dir.path());
        apply(&mut replica, 1, &first).unwrap();
        let halt = apply(&mut replica, 2, &second).unwrap_err();
        assert!(halt.contains(cause), "{halt}");
    }
}

// A node that joins an upgraded cluster may stop before the first command of the old log.
#[test]
fn a_snapshot_without_commands_is_followed_by_any_release() {
    let dir = tempdir().unwrap();
    let (mut replica, mut snapshot) = (open(dir.path()), Vec::new());
    replica.snapshot().write(&mut snapshot).unwrap();
    replica.restore(&mut snapshot.as_slice()).unwrap()(&mut replica);
    apply(&mut replica, 2, &old_tick(2)).unwrap();
    assert!(replica.awaits_switch());
}

#[test]
fn only_data_that_needs_a_module_has_a_limit() {
    let (small, large) = (100 << 20, 1 << 30);
    for (format, snapshot, tail, fits) in [
        (5, large, 0, true),
        (5, small, small, true),
        (5, large, 1, false),
        (5, 0, large, false),
        (4, large, 0, false),
        (codec::FORMAT, large, large, true),
    ] {
        assert_eq!(replay::check_fits(format, snapshot, tail).is_ok(), fits, "{format} {tail}");
    }
}
