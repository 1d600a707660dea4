//! `stockraft cert …`: the cluster's own certificate authority, and the nodes' certificates.

use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use clap::Subcommand;
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose,
};

use super::CommandError;
use base::terminal::say;

#[derive(Subcommand)]
pub(super) enum CertCommand {
    /// Creates the certificate authority: ca.pem for every node, and ca.key, which you keep to yourself.
    #[command(after_help = "Example:\n  stockraft cert ca --dir certs")]
    Ca {
        /// The directory to write to.
        #[arg(long, default_value = ".")]
        dir: PathBuf,
    },
    /// Creates the certificate and key of one node, signed by the authority in the same directory.
    #[command(
        after_help = "Example:\n  stockraft cert node --dir certs --id 1 --host eu.example.net"
    )]
    Node {
        /// The directory of the authority, which is also written to.
        #[arg(long, default_value = ".")]
        dir: PathBuf,
        /// The node's id.
        #[arg(long)]
        id: u64,
        /// Names or addresses of the node. They are only information for people: peers check the id.
        #[arg(long = "host")]
        hosts: Vec<String>,
    },
}

pub(super) fn run(command: CertCommand) -> Result<(), CommandError> {
    let failed = |error: rcgen::Error| CommandError::Operation(error.to_string());
    match command {
        CertCommand::Ca { dir } => {
            std::fs::create_dir_all(&dir)
                .map_err(|error| CommandError::Operation(format!("{}: {error}", dir.display())))?;
            let key = KeyPair::generate().map_err(failed)?;
            let cert = authority().self_signed(&key).map_err(failed)?;
            write(&dir.join("ca.key"), &key.serialize_pem(), 0o600)?;
            write(&dir.join("ca.pem"), &cert.pem(), 0o644)
        }
        CertCommand::Node { dir, id, hosts } => {
            let read = |name: &str| {
                let path = dir.join(name);
                std::fs::read_to_string(&path).map_err(|error| {
                    let hint = "make the authority first: stockraft cert ca";
                    CommandError::Operation(format!("{}: {error}; {hint}", path.display()))
                })
            };
            let authority_key = KeyPair::from_pem(&read("ca.key")?).map_err(failed)?;
            let authority = Issuer::new(authority(), authority_key);
            let key = KeyPair::generate().map_err(failed)?;
            // Peers check the id in this name; see `cluster`.
            let names = std::iter::once(format!("node-{id}.stockraft")).chain(hosts);
            let mut params = CertificateParams::new(names.collect::<Vec<_>>()).map_err(failed)?;
            params.distinguished_name.push(DnType::CommonName, format!("stockraft node {id}"));
            params.use_authority_key_identifier_extension = true;
            params.extended_key_usages =
                vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
            let cert = params.signed_by(&key, &authority).map_err(failed)?;
            write(&dir.join(format!("node-{id}.key")), &key.serialize_pem(), 0o600)?;
            write(&dir.join(format!("node-{id}.pem")), &cert.pem(), 0o644)
        }
    }
}

/// The parameters of the authority's certificate, without its key. They are always the same, so the name and the key
/// are enough to sign with.
fn authority() -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, "stockraft cluster authority");
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    params
}

/// Writes a new file. An existing one is never overwritten, because lost keys cannot be restored.
fn write(path: &Path, text: &str, mode: u32) -> Result<(), CommandError> {
    let failed =
        |error: std::io::Error| CommandError::Operation(format!("{}: {error}", path.display()));
    let mut options = std::fs::OpenOptions::new();
    let mut file = options.write(true).create_new(true).mode(mode).open(path).map_err(failed)?;
    file.write_all(text.as_bytes()).map_err(failed)?;
    say(&format!("wrote {}", path.display()));
    Ok(())
}
