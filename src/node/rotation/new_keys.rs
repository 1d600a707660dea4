//! The new keys of a rotation, and their file in the data directory.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use cluster::{KeyExchange, durable};
use config::{Config, PeerTlsConfig};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use state::machine::trust::{KeyIds, RotationStep};

use crate::credentials::ClusterKeys;
use crate::replica::{self, Shared};
use crate::tls::{PemPair, authority_of};
use runtime::clock::machine_ms;
use types::errors::ErrorCode;

const NO_CA_KEY: &str = ErrorCode::CaKeyMissing.text();

/// The new keys. Never log them.
#[derive(Serialize, Deserialize)]
pub(super) struct NewKeys {
    pub(super) cluster_key: String,
    pub(super) ca: Option<PemPair>,
}

/// The file with [`NewKeys`] as JSON. Its bytes are parsed only if they have the committed hash.
pub(super) struct NewKeysFile(pub(super) PathBuf);

impl NewKeysFile {
    pub(super) fn of(config: &Config) -> Self {
        Self(config.node.data_dir.join("rotation.key"))
    }

    pub(super) fn read(&self, ids: KeyIds) -> Option<Vec<u8>> {
        fs::read(&self.0).ok().filter(|bytes| connectors::key(bytes) == ids.digest)
    }

    fn write(&self, bytes: &[u8]) -> io::Result<()> {
        // Several members may send the keys at once.
        static TURN: Mutex<()> = Mutex::new(());
        let _turn = TURN.lock();
        durable::write_private(&self.0, bytes)
    }

    /// Makes new keys, and returns once they are on the disk.
    pub(super) fn create(&self, config: &Config, replaces_ca: bool) -> Result<KeyIds, String> {
        let successor = || {
            let tls = config.peer_tls.as_ref().ok_or(NO_CA_KEY)?;
            authority_of(tls)?.ok_or(NO_CA_KEY)?.successor(machine_ms())
        };
        let ca = replaces_ca.then(successor).transpose()?;
        let store = || {
            let (sealing_key, cluster_key) = ClusterKeys::generate()?;
            let bytes = serde_json::to_vec(&NewKeys { cluster_key, ca })?;
            self.write(&bytes).map(|()| KeyIds { digest: connectors::key(&bytes), sealing_key })
        };
        store().map_err(|error| format!("{}: {error}", self.0.display()))
    }
}

/// Handles the keys that a member sends. Cluster keys are answered with this node's, the new keys of a rotation with nothing.
#[must_use]
pub fn key_exchange(config: &Config, replica: Shared, keys: Arc<ClusterKeys>) -> KeyExchange {
    let file = NewKeysFile::of(config);
    Arc::new(move |theirs| {
        let awaited = replica::read(&replica)
            .outline()
            .trust
            .rotation
            .as_ref()
            .and_then(|rotation| rotation.keys);
        match awaited.filter(|ids| connectors::key(theirs) == ids.digest) {
            Some(ids) if file.read(ids).is_some() => Ok(Vec::new()),
            Some(_) => file.write(theirs).map(|()| Vec::new()),
            None => {
                keys.import(&String::from_utf8_lossy(theirs)).map(|()| keys.export().into_bytes())
            }
        }
    })
}

/// Brings the files of the CA to a step. After each write, the key belongs to a trusted CA, so a killed node starts again.
pub(super) fn install_ca(config: &Config, new: &PemPair, step: RotationStep) -> Result<(), String> {
    let Some(PeerTlsConfig { ca, ca_key: Some(ca_key), cert: None, .. }) = &config.peer_tls else {
        return Err(NO_CA_KEY.into());
    };
    rewrite(
        ca,
        |old| if old.contains(&new.cert) { old.into() } else { format!("{old}\n{}", new.cert) },
    )?;
    if step >= RotationStep::Reissue {
        rewrite(ca_key, |_| new.key.clone())?;
    }
    if step >= RotationStep::Retire {
        rewrite(ca, |_| new.cert.clone())?;
    }
    Ok(())
}

/// Replaces the text of a file at once. Its permissions stay, and so does a link to it.
fn rewrite(path: &Path, change: impl FnOnce(&str) -> String) -> Result<(), String> {
    let replace = || {
        let file = fs::canonicalize(path)?;
        let (old, permissions) = (fs::read_to_string(&file)?, fs::metadata(&file)?.permissions());
        let new = change(&old);
        if new == old {
            return Ok(());
        }
        durable::write_private(&file, new.as_bytes())?;
        fs::set_permissions(&file, permissions)
    };
    replace().map_err(|error: io::Error| format!("it cannot replace {}: {error}", path.display()))
}
