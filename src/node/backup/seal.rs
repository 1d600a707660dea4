//! Encrypted backups.
//!
//! ```text
//! "SRAFTSEA"  salt: 16 bytes  pieces
//! ```
//!
//! Each piece has 64 KiB of the backup (the last one may have less), and 16 bytes that authenticate it. The key of a
//! file is derived from the user's key and the salt. The nonce of a piece consists of its number and whether it is the
//! last. So no piece can be left out, moved or cut off. The construction is STREAM (Hoang, Reyhanitabar, Rogaway and
//! Vizár, 2015), as in the age format.

use std::io::{self, Read, Write};

use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey};
use ring::hkdf::{HKDF_SHA256, Salt};

use config::BackupKey;

const MAGIC: &[u8; 8] = b"SRAFTSEA";
const SALT_BYTES: usize = 16;
const CHUNK_BYTES: usize = 64 * 1024;
const TAG_BYTES: usize = 16;
const PURPOSE: &[u8] = b"stockraft backup";

/// The key of one file.
fn key_of_file(key: &BackupKey, salt: &[u8; SALT_BYTES]) -> io::Result<LessSafeKey> {
    let derived = Salt::new(HKDF_SHA256, salt).extract(key.bytes());
    let derived = derived.expand(&[PURPOSE], &CHACHA20_POLY1305);
    let key = derived.map_err(|_| io::Error::other("no key can be derived"))?;
    Ok(LessSafeKey::new(UnboundKey::from(key)))
}

/// Returns true if a file that begins with these bytes is an encrypted backup.
pub(super) fn is_sealed(first: &[u8]) -> bool {
    first.starts_with(MAGIC)
}

fn nonce(number: u64, is_last: bool) -> Nonce {
    let mut bytes = [0; 12];
    let [_, _, _, middle @ .., last] = &mut bytes;
    *middle = number.to_be_bytes();
    *last = u8::from(is_last);
    Nonce::assume_unique_for_key(bytes)
}

/// Encrypts what is written to it. [`Sealer::finish`] writes the end, without which the file cannot be read.
pub(super) struct Sealer<W> {
    to: W,
    key: LessSafeKey,
    number: u64,
    chunk: Vec<u8>,
}

impl<W: Write> Sealer<W> {
    pub(super) fn new(mut to: W, key: &BackupKey) -> io::Result<Self> {
        let mut salt = [0; SALT_BYTES];
        getrandom::fill(&mut salt).map_err(io::Error::other)?;
        to.write_all(MAGIC)?;
        to.write_all(&salt)?;
        let chunk = Vec::with_capacity(CHUNK_BYTES + TAG_BYTES);
        Ok(Self { to, key: key_of_file(key, &salt)?, number: 0, chunk })
    }

    pub(super) fn finish(mut self) -> io::Result<W> {
        self.put(true)?;
        Ok(self.to)
    }

    fn put(&mut self, is_last: bool) -> io::Result<()> {
        let nonce = nonce(self.number, is_last);
        let sealed = self.key.seal_in_place_append_tag(nonce, Aad::empty(), &mut self.chunk);
        sealed.map_err(|_| io::Error::other("a piece cannot be encrypted"))?;
        self.to.write_all(&self.chunk)?;
        self.chunk.clear();
        self.number += 1;
        Ok(())
    }
}

impl<W: Write> Write for Sealer<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.chunk.len() == CHUNK_BYTES {
            self.put(false)?;
        }
        let room = CHUNK_BYTES - self.chunk.len();
        let (now, _) = bytes.split_at(bytes.len().min(room));
        self.chunk.extend_from_slice(now);
        Ok(now.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.to.flush()
    }
}

/// Decrypts what it reads. Fails for a wrong key, a damaged file and one that was cut short.
pub(super) struct Opener<R> {
    from: R,
    key: LessSafeKey,
    number: u64,
    /// The next chunk, still encrypted. It is empty after the last one.
    next: Vec<u8>,
    chunk: io::Cursor<Vec<u8>>,
}

impl<R: Read> Opener<R> {
    /// Reads the beginning of the file.
    pub(super) fn new(mut from: R, key: &BackupKey) -> io::Result<Self> {
        let mut magic = [0; MAGIC.len()];
        let mut salt = [0; SALT_BYTES];
        from.read_exact(&mut magic)?;
        if !is_sealed(&magic) {
            return Err(io::Error::other("it is no encrypted backup"));
        }
        from.read_exact(&mut salt)?;
        let next = read_chunk(&mut from)?;
        Ok(Self {
            from,
            key: key_of_file(key, &salt)?,
            number: 0,
            next,
            chunk: io::Cursor::default(),
        })
    }
}

fn read_chunk(from: &mut impl Read) -> io::Result<Vec<u8>> {
    let mut chunk = Vec::with_capacity(CHUNK_BYTES + TAG_BYTES);
    let max = u64::try_from(CHUNK_BYTES + TAG_BYTES).map_err(io::Error::other)?;
    from.take(max).read_to_end(&mut chunk)?;
    Ok(chunk)
}

impl<R: Read> Read for Opener<R> {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        let read = self.chunk.read(to)?;
        if read > 0 || to.is_empty() || (self.next.is_empty() && self.number > 0) {
            return Ok(read);
        }
        let following = read_chunk(&mut self.from)?;
        let mut chunk = std::mem::replace(&mut self.next, following);
        let nonce = nonce(self.number, self.next.is_empty());
        let plain = self.key.open_in_place(nonce, Aad::empty(), &mut chunk);
        let length = plain.map_err(|_| {
            io::Error::other("the key is another one, or the file is damaged or cut short")
        })?;
        let length = length.len();
        chunk.truncate(length);
        self.number += 1;
        self.chunk = io::Cursor::new(chunk);
        self.chunk.read(to)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(text: &str) -> BackupKey {
        BackupKey::parse(&text.repeat(32)).unwrap()
    }

    fn sealed(plain: &[u8]) -> Vec<u8> {
        let mut sealer = Sealer::new(Vec::new(), &key("a1")).unwrap();
        sealer.write_all(plain).unwrap();
        sealer.finish().unwrap()
    }

    fn opened(sealed: &[u8], key: &BackupKey) -> io::Result<Vec<u8>> {
        let mut plain = Vec::new();
        Opener::new(sealed, key)?.read_to_end(&mut plain)?;
        Ok(plain)
    }

    // A backup that cannot be decrypted when it is needed is worthless.
    #[test]
    fn every_length_comes_back() {
        let chunk = CHUNK_BYTES;
        for length in [0, 1, chunk - 1, chunk, chunk + 1, 3 * chunk, 3 * chunk + 7] {
            let plain: Vec<u8> = (0..length).map(|n| u8::try_from(n % 251).unwrap()).collect();
            let sealed = sealed(&plain);
            assert!(opened(&sealed, &key("a1")).unwrap() == plain, "{length} bytes");
            assert!(!sealed.windows(16).any(|part| length > 300 && part == &plain[..16]));
        }
    }

    // A file that was truncated at the end of a chunk looks complete.
    #[test]
    fn another_key_and_any_damage_are_errors() {
        let good = sealed(&vec![7; 2 * CHUNK_BYTES + 5]);
        assert!(opened(&good, &key("a2")).is_err());
        let chunk = CHUNK_BYTES + TAG_BYTES;
        let header = MAGIC.len() + SALT_BYTES;
        for end in [0, 5, header, header + 3, header + chunk, header + 2 * chunk, good.len() - 1] {
            assert!(opened(&good[..end], &key("a1")).is_err(), "cut at {end}");
        }
        for at in [0, 9, header, header + chunk + 1, good.len() - 1] {
            let mut bad = good.clone();
            bad[at] ^= 1;
            assert!(opened(&bad, &key("a1")).is_err(), "changed at {at}");
        }
        let mut moved = good.clone();
        moved[header..header + 2 * chunk].rotate_left(chunk);
        assert!(opened(&moved, &key("a1")).is_err());
    }
}
