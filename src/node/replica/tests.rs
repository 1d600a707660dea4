use std::fs;
use std::sync::mpsc;

use state::machine::invariant;
use state::machine::versions::Versions;
use tempfile::tempdir;

use super::*;
use crate::replica::audit;

fn open(dir: &Path) -> Replica {
    Replica::for_replay(dir, Arc::new(NodeMetrics::new())).unwrap()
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
    let mut replica = Replica::current(dir.path());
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
    let (mut whole, mut too_new) = (Vec::<u8>::new(), Vec::<u8>::new());
    SavedState::Current(Box::default()).write(&mut whole).unwrap();
    let unknown = Data { versions: Versions::using(999), ..Data::default() };
    codec::encode_into(&unknown, &mut too_new).unwrap();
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

/// Logs with commands of each kind, as release 0.1 wrote them.
fn logs() -> Vec<Vec<(u64, former::CommandV1)>> {
    codec::decode(include_bytes!("../../former/logs")).unwrap()
}

fn former_bytes(command: &former::CommandV1) -> Vec<u8> {
    let mut bytes = Vec::new();
    codec::encode_legacy(command, &mut bytes).unwrap();
    bytes
}

fn apply(replica: &mut Replica, index: u64, at_ms: u64, command: &[u8]) {
    replica.apply(&[CommittedCommand { index, at_ms, command }]).unwrap();
}

// After an upgrade each node replays another part of the log of release 0.1: the entries after its own snapshot. Some
// nodes are read from meanwhile. Replicas that differ then would differ forever.
#[test]
fn all_nodes_convert_the_same_state_at_the_same_entry() {
    let tick = codec::encode(&Command::Tick);
    let (mut movements, mut all_digests) = (0, Vec::new());
    for log in logs() {
        let dirs = [tempdir().unwrap(), tempdir().unwrap()];
        let [mut from_log, mut from_snapshot] = dirs.each_ref().map(|dir| open(dir.path()));
        let (mut index, mut now) = (0, 0);
        for (at_ms, command) in &log {
            (index, now) = (index + 1, now.max(*at_ms));
            let command = former_bytes(command);
            apply(&mut from_log, index, now, &command);
            apply(&mut from_snapshot, index, now, &command);
            if index % 20 == 0 {
                let mut written = Vec::new();
                from_snapshot.snapshot().write(&mut written).unwrap();
                let swap = from_snapshot.restore(&mut written.as_slice()).unwrap();
                swap(&mut from_snapshot);
                assert!(from_snapshot.is_legacy(), "it goes on by other rules");
                // Read the state in between.
                assert!(from_snapshot.state().data().now <= now);
            }
        }
        for replica in [&mut from_log, &mut from_snapshot] {
            apply(replica, index + 1, now, &tick);
            assert!(!replica.is_legacy());
            let report = audit::audit(&replica.freeze(), &replica.history());
            assert_eq!(report.error, None);
            invariant::shares_add_up(replica.state().data()).unwrap();
            movements += report.movements;
        }
        assert!(from_log.freeze().data == from_snapshot.freeze().data);
        let digests =
            [&from_log, &from_snapshot].map(|replica| replica.freeze().digest(&replica.digester()));
        assert_eq!(digests[0], digests[1]);
        all_digests.extend(digests[0]);
    }
    // Release 0.2 computed this hash. Other members may have converted their data with that release.
    let hash = hex::encode(connectors::key(&all_digests));
    assert_eq!(hash, "311caef43b818c2af220a5c47e0d0442", "the conversion has changed");
    assert!(movements > 0, "nothing was tried");
}

// Such an entry can only come from a node that was not upgraded. Both rules may be wrong for it.
#[test]
fn an_entry_of_release_0_1_behind_one_of_this_release_stops_the_node() {
    let dir = tempdir().unwrap();
    let mut replica = open(dir.path());
    apply(&mut replica, 1, 1, &codec::encode(&Command::Tick));
    let command = former_bytes(&former::CommandV1::Tick);
    let halt =
        replica.apply(&[CommittedCommand { index: 2, at_ms: 2, command: &command }]).unwrap_err();
    assert!(halt.0.contains("log entry 2 is of release 0.1"), "{halt}");
}
