//! The cluster's key, in a file of each node. It seals the credentials of connected channels.
//!
//! A cluster has several keys if two nodes made one at once, if a backup was restored without its key, and after a
//! rotation, which keeps the former keys for older backups. So the file is a set with one key a line, and sealed bytes
//! name theirs.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

use parking_lot::{Mutex, MutexGuard};
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use sha2::{Digest, Sha256};
use state::Data;
use state::channel::connections::Sealed;

/// The name of the file in the data directory.
const FILE: &str = "cluster.key";
/// The beginning of a key's line.
const PREFIX: &str = "stockraft-key-";
const KEYS_MAX: usize = 4096;

type KeyBytes = [u8; 32];

/// The keys that this node has.
pub struct ClusterKeys {
    path: PathBuf,
    keys: Mutex<BTreeMap<u64, KeyBytes>>,
}

fn id_of(key: &KeyBytes) -> u64 {
    Sha256::digest(key).first_chunk().map_or(0, |first| u64::from_be_bytes(*first))
}

/// Reads the text of a file of keys.
fn parse(text: &str) -> io::Result<BTreeMap<u64, KeyBytes>> {
    let key = |line: &str| {
        let bytes = hex::decode(line.strip_prefix(PREFIX)?).ok()?;
        KeyBytes::try_from(bytes).ok().map(|key| (id_of(&key), key))
    };
    let keys: Option<_> = text.trim_start_matches('\u{feff}').split_whitespace().map(key).collect();
    let reason =
        || format!("this is no key of a cluster: that is {PREFIX} and 64 hexadecimal digits");
    keys.ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, reason()))
}

fn text_of(keys: &BTreeMap<u64, KeyBytes>) -> String {
    keys.values().map(|key| [PREFIX, &hex::encode(key), "\n"].concat()).collect()
}

fn cipher(key: &KeyBytes) -> Option<LessSafeKey> {
    UnboundKey::new(&CHACHA20_POLY1305, key).ok().map(LessSafeKey::new)
}

impl ClusterKeys {
    /// Reads the keys in a data directory, if it has any.
    pub fn open(dir: &Path) -> io::Result<Self> {
        let path = dir.join(FILE);
        let keys = match std::fs::read_to_string(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(BTreeMap::new()),
            text => text.and_then(|text| parse(&text)),
        };
        let fix = "Delete the file: the node gets the key from the other members";
        let keys = keys.map_err(|error| io::Error::other(format!("{FILE}: {error}. {fix}")))?;
        Ok(Self { path, keys: Mutex::new(keys) })
    }

    /// Reads a recovery key, which is an exported file of keys.
    pub fn of_export(path: &Path) -> io::Result<Self> {
        let keys = parse(&std::fs::read_to_string(path)?)?;
        if keys.is_empty() {
            return Err(io::Error::other("it is empty"));
        }
        Ok(Self { path: path.into(), keys: Mutex::new(keys) })
    }

    /// The ids of this node's keys that a restore needs, and that no person has saved.
    #[must_use]
    pub fn unsaved(&self, data: &Data) -> BTreeSet<u64> {
        let keys = self.lock();
        let preferred = data.trust.sealing_key.filter(|id| keys.contains_key(id));
        let current = preferred.or_else(|| keys.keys().next().copied());
        let needed = super::all_sealed(data).map(|(_, sealed)| sealed.key).chain(current);
        needed.filter(|id| keys.contains_key(id) && !data.trust.saved_keys.contains(id)).collect()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<u64, KeyBytes>> {
        self.keys.lock()
    }

    /// Returns true if this node has the key of some sealed bytes.
    #[must_use]
    pub fn fits(&self, sealed: &Sealed) -> bool {
        self.has(sealed.key)
    }

    /// Returns true if this node has the key with an id.
    #[must_use]
    pub fn has(&self, id: u64) -> bool {
        self.lock().contains_key(&id)
    }

    /// The keys as the text of their file. Never log it.
    #[must_use]
    pub fn export(&self) -> String {
        text_of(&self.lock())
    }

    /// Adds the keys in a text, and returns once they are on the disk.
    pub fn import(&self, text: &str) -> io::Result<()> {
        let (mut all, mut keys) = (parse(text)?, self.lock());
        all.extend(keys.iter());
        if all.len() > KEYS_MAX {
            return Err(io::Error::new(
                io::ErrorKind::InvalidData,
                format!("at most {KEYS_MAX} keys"),
            ));
        } else if all.len() > keys.len() {
            cluster::durable::write_private(&self.path, text_of(&all).as_bytes())?;
            *keys = all;
        }
        Ok(())
    }

    /// Makes a key if this node has none.
    pub(super) fn make_first(&self) -> io::Result<()> {
        if !self.lock().is_empty() {
            return Ok(());
        }
        self.import(&Self::generate()?.1)
    }

    /// The id and the text of a new key.
    pub(crate) fn generate() -> io::Result<(u64, String)> {
        let mut key = KeyBytes::default();
        getrandom::fill(&mut key).map_err(io::Error::other)?;
        Ok((id_of(&key), text_of(&[(0, key)].into())))
    }

    /// Encrypts bytes, with the `preferred` key if this node has it. They open only with the same `context`.
    pub(crate) fn seal(
        &self,
        preferred: Option<u64>,
        context: &[u8],
        mut bytes: Vec<u8>,
    ) -> Option<Sealed> {
        let keys = self.lock();
        let (&id, &key) =
            preferred.and_then(|id| keys.get_key_value(&id)).or_else(|| keys.first_key_value())?;
        let mut nonce = [0; NONCE_LEN];
        getrandom::fill(&mut nonce).ok()?;
        let unique = Nonce::assume_unique_for_key(nonce);
        cipher(&key)?.seal_in_place_append_tag(unique, Aad::from(context), &mut bytes).ok()?;
        Some(Sealed { key: id, bytes: [&nonce[..], &bytes].concat() })
    }

    /// Decrypts bytes; `None` if this node lacks their key.
    pub(crate) fn unseal(&self, context: &[u8], sealed: &Sealed) -> Option<Vec<u8>> {
        let key = *self.lock().get(&sealed.key)?;
        let (nonce, rest) = sealed.bytes.split_first_chunk()?;
        let (nonce, mut bytes) = (Nonce::assume_unique_for_key(*nonce), rest.to_vec());
        Some(cipher(&key)?.open_in_place(nonce, Aad::from(context), &mut bytes).ok()?.to_vec())
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    // Credentials that opened for another address, or without the key, would be no secret.
    #[test]
    fn sealed_bytes_need_their_key_and_their_context() {
        let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let [one, other] = dirs.each_ref().map(|dir| ClusterKeys::open(dir.path()).unwrap());
        one.make_first().unwrap();
        other.make_first().unwrap();
        let sealed = one.seal(None, b"a.example", b"ck_12345678".to_vec()).unwrap();
        assert_eq!(other.unseal(b"a.example", &sealed), None);
        assert!(
            other.import(&one.export()[..40]).is_err() && other.import("stockraft-key-é").is_err()
        );
        other.import(&format!("\u{feff}{}\r\n", one.export().trim())).unwrap();
        let again = ClusterKeys::open(dirs[1].path()).unwrap();
        assert_eq!(again.unseal(b"a.example", &sealed).unwrap(), b"ck_12345678");
        assert_eq!(again.unseal(b"b.example", &sealed), None);
        assert_eq!(again.export().lines().count(), 2);
        assert_eq!(std::fs::metadata(&again.path).unwrap().permissions().mode() & 0o777, 0o600);
    }
}
