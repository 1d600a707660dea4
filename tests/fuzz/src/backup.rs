//! The key header and the encryption of a backup.

use std::io;

use ::config::BackupKey;

#[path = "../../../src/node/backup/envelope.rs"]
mod envelope;
#[path = "../../../src/node/backup/seal.rs"]
#[allow(dead_code, reason = "the file itself, without the node around it")]
mod seal;

pub(crate) fn any(input: &[u8]) {
    let mut rest = input;
    let Ok(header) = envelope::read(&mut rest) else { return };
    let mut again: Vec<u8> = Vec::new();
    if let Some(header) = header {
        envelope::write(&header, &mut again).expect("a vector takes any bytes");
    }
    again.extend_from_slice(rest);
    assert_eq!(again, input, "the header is read as another");

    // No input was encrypted with this key.
    let key = BackupKey::parse(&"a1".repeat(32)).expect("it has 64 digits");
    if let Ok(mut opener) = seal::Opener::new(rest, &key) {
        assert!(io::copy(&mut opener, &mut io::sink()).is_err(), "a forged backup is accepted");
    }
}
