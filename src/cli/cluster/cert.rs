//! `stockraft cert …`: the cluster's own certificate authority, and the nodes' certificates.

use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use clap::Subcommand;
use state::limits::{DAY_MS, SECOND_MS};

use crate::cli::CommandError;
use node::tls::{Authority, Validity};
use runtime::clock::{now_ms, rfc3339};
use runtime::terminal::print_line;

const LIFE_MS_MAX: u64 = 30 * 366 * DAY_MS;

#[derive(Subcommand)]
pub(crate) enum CertCommand {
    /// Creates the cluster's CA: the certificate ca.pem for every node, and its key ca.key.
    #[command(after_help = "Example:\n  stockraft cert ca --dir certs")]
    Ca {
        /// The directory to write to.
        #[arg(long, default_value = ".")]
        dir: PathBuf,
    },
    /// Creates the certificate and key of one node, signed by the CA in the same directory.
    #[command(
        after_help = "Example:\n  stockraft cert node --dir certs --id 1 --host eu.example.net"
    )]
    Node {
        /// The directory with the CA. The new files are written there too.
        #[arg(long, default_value = ".")]
        dir: PathBuf,
        /// The node's id.
        #[arg(long)]
        id: u64,
        /// Names or addresses of the node. Peers check only the id, and clients of its admin listener check these.
        #[arg(long = "host")]
        hosts: Vec<String>,
        /// The time until the certificate expires. It is not renewed automatically.
        #[arg(long, default_value = "10years", value_parser = life)]
        valid_for: u64,
    },
    /// Lists the certificates in a directory's .pem files, and when each expires.
    #[command(visible_alias = "show", after_help = "Example:\n  stockraft cert list --dir certs")]
    List {
        /// The directory to read.
        #[arg(long, default_value = ".")]
        dir: PathBuf,
    },
}

pub(crate) fn run(command: CertCommand) -> Result<(), CommandError> {
    let (made, dir, name) = match command {
        CertCommand::List { dir } => return list(&dir),
        CertCommand::Ca { dir } => {
            std::fs::create_dir_all(&dir)
                .map_err(|error| CommandError::Operation(format!("{}: {error}", dir.display())))?;
            (Authority::create(now_ms()), dir, "ca".to_owned())
        }
        CertCommand::Node { dir, id, hosts, valid_for } => {
            let read = |name: &str| {
                let path = dir.join(name);
                std::fs::read(&path).map_err(|error| {
                    let hint = "create the CA first: stockraft cert ca";
                    CommandError::Operation(format!("{}: {error}; {hint}", path.display()))
                })
            };
            let key = read("ca.key")?;
            // The key of an authority that `cert ca` has made is enough.
            let certificate = read("ca.pem")
                .or_else(|error| Authority::certificate_of(&key, now_ms()).map_err(|_| error))?;
            let authority =
                Authority::open(&certificate, &key).map_err(|reason| format!("ca.key: {reason}"));
            (
                authority.and_then(|authority| authority.issue(id, hosts, now_ms(), valid_for)),
                dir,
                format!("node-{id}"),
            )
        }
    };
    let made = made.map_err(CommandError::Operation)?;
    write(&dir.join(format!("{name}.key")), &made.key, 0o600)?;
    write(&dir.join(format!("{name}.pem")), &made.cert, 0o644)
}

/// Prints a line for each certificate, and for each PEM file that has none.
fn list(dir: &Path) -> Result<(), CommandError> {
    let failed =
        |error: std::io::Error| CommandError::Operation(format!("{}: {error}", dir.display()));
    let mut paths: Vec<PathBuf> = Vec::new();
    for entry in std::fs::read_dir(dir).map_err(failed)? {
        paths.push(entry.map_err(failed)?.path());
    }
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "pem"));
    paths.sort();
    if paths.is_empty() {
        print_line(&format!("no .pem files in {}", dir.display()));
    }
    for path in paths {
        let pem = std::fs::read(&path).map_err(|error| error.to_string());
        match pem.and_then(|pem| Validity::of_pem(&pem)) {
            Ok(certificates) => {
                for Validity { ends, .. } in certificates {
                    let verb = if ends < now_ms() { "expired" } else { "expires" };
                    print_line(&format!("{}: {verb} at {}", path.display(), rfc3339(ends)));
                }
            }
            Err(reason) => print_line(&format!("{}: {reason}", path.display())),
        }
    }
    Ok(())
}

/// Parses the life of a certificate into milliseconds.
fn life(text: &str) -> Result<u64, String> {
    let life = humantime::parse_duration(text).map_err(|error| error.to_string())?;
    let ms =
        u64::try_from(life.as_millis()).ok().filter(|ms| (SECOND_MS..=LIFE_MS_MAX).contains(ms));
    ms.ok_or_else(|| "between 1s and 30years".into())
}

/// Writes a new file. An existing one is never overwritten, because lost keys cannot be restored.
fn write(path: &Path, text: &str, mode: u32) -> Result<(), CommandError> {
    let failed =
        |error: std::io::Error| CommandError::Operation(format!("{}: {error}", path.display()));
    let mut options = std::fs::OpenOptions::new();
    let mut file = options.write(true).create_new(true).mode(mode).open(path).map_err(failed)?;
    file.write_all(text.as_bytes()).map_err(failed)?;
    print_line(&format!("wrote {}", path.display()));
    Ok(())
}
