//! The header that has a backup's key under the cluster key, so that the recovery key alone opens the file.
//!
//! ```text
//! "SRAFTKEY"  id of the cluster key: u64 BE  sealed backup key: 60 bytes
//! ```

use std::io::{self, BufRead, Write};

use state::channel::connections::Sealed;

/// The first bytes of the header, and the context of its encryption.
pub(super) const ENVELOPE: &[u8] = b"SRAFTKEY";
/// A nonce, the key and a tag.
const SEALED_KEY_BYTES: usize = 12 + 32 + 16;

pub(super) fn write(envelope: &Sealed, to: &mut dyn Write) -> io::Result<()> {
    to.write_all(ENVELOPE)?;
    to.write_all(&envelope.key.to_be_bytes())?;
    to.write_all(&envelope.bytes)
}

/// Reads the header. A file without one is left unread.
pub(super) fn read(from: &mut impl BufRead) -> io::Result<Option<Sealed>> {
    if !from.fill_buf()?.starts_with(ENVELOPE) {
        return Ok(None);
    }
    from.consume(ENVELOPE.len());
    let (mut id, mut bytes) = ([0; 8], vec![0; SEALED_KEY_BYTES]);
    from.read_exact(&mut id)?;
    from.read_exact(&mut bytes)?;
    Ok(Some(Sealed { key: u64::from_be_bytes(id), bytes }))
}
