//! `stockraft setup --adopt`: gives the node of a plain `serve` a CA, and addresses that other machines reach.

use std::fs;
use std::net::TcpListener;
use std::path::Path;

use toml::{Table, Value};

use super::{Awaited, NewNode, files, start};
use crate::cli::CommandError;
use crate::cli::serve::{ADOPTED_CONFIG, NEWCOMER_CONFIG, NEWCOMER_TIMING};
use config::Config;
use schema::joining::{AuthorityFiles, GrantedToken, NodeGrant};

pub(super) async fn run(mut node: NewNode, authority: AuthorityFiles) -> Result<(), CommandError> {
    let path = files::absolute(&node.data_dir).join(NEWCOMER_CONFIG);
    if !path.exists() {
        return Err(CommandError::Usage(format!(
            "there is no {}: name the directory of `stockraft serve` in --data-dir",
            path.display()
        )));
    }
    let old = Config::load(&path).map_err(|errors| CommandError::Usage(errors.to_string()))?;
    if old.peer_tls.is_some() {
        return Err(CommandError::Operation(
            "this node has [peer_tls] already: `stockraft cluster invite` adds others".into(),
        ));
    } else if let Err(error) = TcpListener::bind(old.listen.peer) {
        return Err(CommandError::Operation(format!(
            "stop the node first: {}: {error}",
            old.listen.peer
        )));
    }
    // Shops may reach the public listener through a proxy or a tunnel.
    let keeps_public = node.domains.is_empty() && node.public_port.is_none();
    node.public_port = node.public_port.or(keeps_public.then(|| old.listen.public.port()));
    node.check()?;
    let tokens = old.admin.tokens.iter().map(|token| GrantedToken {
        name: token.name.clone(),
        secret: token.secret.expose().into(),
        scopes: token.scopes.iter().map(|scope| format!("{scope:?}").to_lowercase()).collect(),
    });
    let grant = NodeGrant {
        id: old.node.id,
        cluster: old.node.cluster.clone(),
        authority: Some(authority),
        tokens: tokens.collect(),
        sections_to_copy: Vec::new(),
    };
    let write = || {
        let mut new = parse(&files::config(&node, &grant))?;
        if keeps_public && let Some(Value::Table(listen)) = new.get_mut("listen") {
            listen.insert("public".into(), old.listen.public.to_string().into());
            listen.extend(
                old.listen.public_urls.clone().map(|urls| ("public_urls".into(), urls.into())),
            );
            new.remove("public_tls");
        }
        new.extend(retained_sections(&path, !node.domains.is_empty())?);
        files::write(
            &node,
            &grant,
            format!("# config.default.toml explains every setting.\n{new}"),
            None,
        )?;
        fs::rename(&path, path.with_file_name(ADOPTED_CONFIG)).map_err(files::at(&path))
    };
    write().map_err(CommandError::Operation)?;
    start(node, &grant, Awaited::Vote).await
}

fn parse(text: &str) -> Result<Table, String> {
    text.parse().map_err(|error: toml::de::Error| error.message().into())
}

/// The sections of the former config that stay.
fn retained_sections(path: &Path, has_domain: bool) -> Result<Table, String> {
    let mut retained = parse(&fs::read_to_string(path).map_err(files::at(path))?)?;
    if let Some(Value::Table(raft)) = retained.get_mut("raft") {
        let loopback = parse(NEWCOMER_TIMING)?;
        if loopback.iter().all(|(key, value)| raft.get(key) == Some(value)) {
            raft.retain(|key, _| !loopback.contains_key(key));
        }
    }
    retained.retain(|section, value| match section {
        "node" | "listen" => false,
        "public_tls" => !has_domain,
        _ => value.as_table().is_none_or(|table| !table.is_empty()),
    });
    for (section, value) in &mut retained {
        anchor(&path.with_file_name(""), section, "", value);
    }
    Ok(retained)
}

/// Makes the paths in a value absolute, since they start at the config file, which moves.
fn anchor(dir: &Path, section: &str, key: &str, value: &mut Value) {
    match value {
        Value::Table(table) => {
            for (key, value) in table {
                anchor(dir, section, key, value);
            }
        }
        Value::Array(values) => {
            for value in values {
                anchor(dir, section, key, value);
            }
        }
        Value::String(text) => {
            let is_path = matches!(
                (section, key),
                ("admin_tls" | "public_tls", "cert" | "key")
                    | ("outgoing" | "notify", "ca")
                    | ("backup", "to")
            );
            if let Some(file) = text.strip_prefix("file:") {
                *text = format!("file:{}", dir.join(file).display());
            } else if is_path && !text.contains("://") {
                *text = dir.join(&*text).display().to_string();
            }
        }
        _ => {}
    }
}
