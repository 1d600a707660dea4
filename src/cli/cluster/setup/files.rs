//! The files of a new node: its config, the cluster's authority, and the settings for commands.

use std::fmt::Write as _;
use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, PermissionsExt as _, chown};
use std::path::{Path, PathBuf};

use cluster::durable;

use super::NewNode;
use crate::cli::serve::NEWCOMER_CONFIG;
use schema::joining::{GrantedToken, NodeGrant};
use server::FirstStart;

/// The config that the package installs. It may be replaced while nobody has changed it. No release may change it: dpkg
/// would stop each upgrade, and offer to put it back.
const PACKAGED: &str = include_str!("../../../../deploy/package/node.toml");
const CA: &str = "ca.pem";
const CA_KEY: &str = "ca.key";
/// The variables for commands, as a shell reads them.
pub(super) const CLIENT: &str = "client.env";
/// Bytes that are written as a test, to check that the disk has room for all files and for the node's first start.
const ROOM_BYTES: usize = 64 << 10;

/// The path of a file in the config's directory.
pub(super) fn beside(node: &NewNode, name: &str) -> PathBuf {
    absolute(&node.config).with_file_name(name)
}

pub(super) fn absolute(path: &Path) -> PathBuf {
    std::path::absolute(path).unwrap_or_else(|_| path.into())
}

pub(super) fn at(path: &Path) -> impl Fn(io::Error) -> String {
    move |error| {
        let fix = if error.kind() == io::ErrorKind::PermissionDenied {
            ". Run this as root, or name --config and --data-dir"
        } else {
            ""
        };
        format!("{}: {error}{fix}", path.display())
    }
}

/// Makes the directories, and checks that they are free and can be written.
pub(super) fn prepare(node: &NewNode) -> Result<(), String> {
    if let Some(domain) =
        node.domains.iter().find(|domain| !connectors::settings::is_domain(domain))
    {
        return Err(format!("--domain: {domain:?} is no DNS name like hooks.example.net"));
    }
    let is_packaged = fs::read_to_string(&node.config).is_ok_and(|text| text == PACKAGED);
    let mut taken = [CA, CA_KEY, CLIENT].map(|name| beside(node, name)).to_vec();
    taken.extend((!is_packaged).then(|| node.config.clone()));
    if let Some(file) = taken.iter().find(|file| file.exists()) {
        return Err(format!(
            "{} is there already: this machine is set up. Move it away, or name another --config",
            file.display()
        ));
    }
    for dir in [&beside(node, ""), &node.data_dir] {
        DirBuilder::new().recursive(true).mode(0o700).create(dir).map_err(at(dir))?;
        let trial = dir.join("room");
        durable::write_private(&trial, &vec![0; ROOM_BYTES])
            .and_then(|()| fs::remove_file(&trial))
            .map_err(at(dir))?;
    }
    let dir = &node.data_dir;
    let (free, needed) =
        (durable::free_bytes(dir) >> 20, config::IngestConfig::default().min_free_disk.0 >> 20);
    if free <= needed {
        return Err(format!(
            "{} has {free} MiB free, and a node refuses webhooks below {needed} MiB",
            dir.display()
        ));
    }
    Ok(())
}

/// Checks that no node has run in a data directory.
pub(super) fn check_unused(dir: &Path) -> Result<(), String> {
    if dir.join(NEWCOMER_CONFIG).exists() {
        return Err(format!(
            "{} holds the node of a plain `stockraft serve`. `stockraft setup --adopt` takes it over",
            dir.display()
        ));
    }
    if fs::read_dir(dir).map_err(at(dir))?.flatten().any(|entry| entry.file_name() != "lost+found")
    {
        return Err(format!(
            "{} is not empty: a node has run there. Name another --data-dir",
            dir.display()
        ));
    }
    Ok(())
}

/// Writes all files, the config last. After an error, none of the new ones stays.
pub(super) fn write(
    node: &NewNode,
    grant: &NodeGrant,
    config: String,
    step: Option<FirstStart>,
) -> Result<(), String> {
    let mut texts = Vec::new();
    if let Some(authority) = &grant.authority {
        texts.push((beside(node, CA), authority.certificate.clone()));
        texts.push((beside(node, CA_KEY), authority.key.clone()));
    }
    texts.push((beside(node, CLIENT), client_settings(node, grant)));
    texts.push((absolute(&node.config), config));
    let mut written = Vec::new();
    let mut write = || {
        if let Some(step) = step {
            let file = step.record(&absolute(&node.data_dir)).map_err(at(&node.data_dir))?;
            written.push(file.clone());
            hand_over(&file).map_err(at(&file))?;
        }
        for (file, text) in &texts {
            durable::write_private(file, text.as_bytes()).map_err(at(file))?;
            written.push(file.clone());
            hand_over(file).map_err(at(file))?;
        }
        Ok(())
    };
    write().inspect_err(|_| written.iter().for_each(|file| drop(fs::remove_file(file))))
}

/// Gives a file that root has written to the owner of its directory, who runs the node.
fn hand_over(file: &Path) -> io::Result<()> {
    if file.ends_with(CA) {
        fs::set_permissions(file, fs::Permissions::from_mode(0o644))?;
    }
    let dir = fs::metadata(file.with_file_name(""))?;
    if rustix::process::geteuid().is_root() {
        chown(file, Some(dir.uid()), Some(dir.gid()))
    } else {
        Ok(())
    }
}

pub(super) fn admin_url(node: &NewNode, grant: &NodeGrant) -> String {
    format!(
        "{}://{}",
        if grant.authority.is_some() { "https" } else { "http" },
        node.advertised(node.admin_port)
    )
}

/// The address for browsers. Under a domain, it has a certificate that they trust.
pub(super) fn console_url(node: &NewNode, grant: &NodeGrant) -> String {
    let domain = if grant.authority.is_some() { node.domains.first() } else { None };
    match domain {
        Some(domain) if node.has_public_console => format!("https://{domain}"),
        Some(domain) if node.host.is_some() => format!("https://{domain}:{}", node.admin_port),
        _ => admin_url(node, grant),
    }
}

/// The token with the most scopes among those that may read.
pub(super) fn best_token(grant: &NodeGrant) -> Option<&GrantedToken> {
    let readers =
        grant.tokens.iter().filter(|token| token.scopes.iter().any(|scope| scope == "read"));
    readers.max_by_key(|token| token.scopes.len())
}

fn client_settings(node: &NewNode, grant: &NodeGrant) -> String {
    let variables = [
        ("NODE", Some(admin_url(node, grant))),
        ("CA", grant.authority.as_ref().map(|_| beside(node, CA).display().to_string())),
        ("TOKEN", best_token(grant).map(|token| token.secret.clone())),
    ];
    let line = |(name, value): (&str, Option<String>)| {
        Some(format!("export STOCKRAFT_{name}='{}'\n", value?.replace('\'', r"'\''")))
    };
    variables.into_iter().filter_map(line).collect()
}

pub(super) fn config(node: &NewNode, grant: &NodeGrant) -> String {
    let text = |text: &str| toml::Value::from(text);
    let [public, admin, peer] = node.addresses();
    let mut config = format!(
        "# config.default.toml explains every setting. `stockraft check --config FILE` checks this file.\n\
         [node]\nid = {}\nregion = {}\ndata_dir = {}\ncluster = {}\n\n\
         [listen]\npublic = \"{public}\"\nadmin = \"{admin}\"\npeer = \"{peer}\"\nadmin_advertised = {}\npeer_advertised = {}\n{}\n",
        grant.id,
        text(node.region()),
        text(&absolute(&node.data_dir).to_string_lossy()),
        text(&grant.cluster),
        text(&node.advertised(node.admin_port)),
        text(&node.advertised(node.peer_port)),
        if node.has_public_console { "public_console = true\n" } else { "" },
    );
    if grant.authority.is_some() {
        let _ = write!(
            config,
            "[peer_tls]\nca = \"{CA}\"\nca_key = \"{CA_KEY}\"\n\n\
             # Without `cert` and `key`, a listener shows the certificate that this node issues for itself.\n[admin_tls]\n{}\n",
            if node.domains.is_empty() { "" } else { "use_public = true\n" }
        );
    }
    if !node.domains.is_empty() {
        let directory =
            node.acme_directory.as_deref().map(|url| format!(", directory = {}", text(url)));
        let _ = write!(
            config,
            "[public_tls]\nacme = {{ domains = {}{} }}\n\n",
            toml::Value::from(node.domains.clone()),
            directory.unwrap_or_default()
        );
    } else if grant.authority.is_some() {
        config.push_str("# Shops need a certificate from a public CA: acme = { domains = [\"hooks.example.net\"] }\n[public_tls]\n\n");
    }
    config.push_str("[admin]\ntokens = [\n");
    for GrantedToken { name, secret, scopes } in &grant.tokens {
        let scopes = toml::Value::from(scopes.clone());
        let _ = writeln!(
            config,
            "    {{ name = {}, secret = {}, scopes = {scopes} }},",
            text(name),
            text(secret)
        );
    }
    config + "]\n"
}
