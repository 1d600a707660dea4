//! `stockraft setup` and `stockraft join`: from an empty machine to a node of a cluster.
//!
//! `files` writes the config and the keys. `adopt` takes over the node of a plain `serve`. `domain` checks DNS records.

mod adopt;
mod domain;
mod files;

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;

use crate::cli::CommandError;
use crate::cli::ask::patiently;
use crate::cli::serve::{self, random_secret};
use client::{ApiClient, calls};
use config::Invitation;
use node::tls::Authority;
use runtime::clock::now_ms;
use runtime::http::{Authorities, is_loopback};
use runtime::terminal::{print_error, print_line};
use schema::cluster::{CertificateUse, ClusterStatus};
use schema::joining::{AuthorityFiles, GrantedToken, JoinRequest, NodeGrant};
use server::FirstStart;

/// The config that the package's unit starts.
const PACKAGED_CONFIG: &str = "/etc/stockraft/node.toml";
/// How long a node that systemd has started is watched, and the pause between two looks.
const START_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The settings of a new node.
#[derive(Args)]
struct NewNode {
    /// A name for the node's region. For `setup --domain`, it defaults to "main".
    #[arg(long, required_unless_present = "domains")]
    region: Option<String>,
    /// The DNS name or the address at which the other nodes and people reach this machine. Without it, `setup --domain`
    /// keeps the API and the peer port on loopback.
    #[arg(long, value_parser = host, required_unless_present = "domains")]
    host: Option<String>,
    /// A DNS name at which shops reach this machine on port 443. The node gets a certificate for it from Let's Encrypt,
    /// whose terms you thereby accept.
    #[arg(long = "domain", value_name = "NAME")]
    domains: Vec<String>,
    /// The directory of an ACME server to use instead of Let's Encrypt.
    #[arg(long, value_name = "URL", requires = "domains", value_parser = directory)]
    acme_directory: Option<String>,
    /// True if the domains serve the console too.
    #[arg(skip)]
    has_public_console: bool,
    /// The address to listen on. Defaults to all, or loopback if the host is.
    #[arg(long, value_name = "ADDRESS")]
    listen: Option<IpAddr>,
    /// The port for webhooks. Defaults to 8080, or 443 with a domain.
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..))]
    public_port: Option<u16>,
    /// The port of the API and the console.
    #[arg(long, value_name = "PORT", default_value_t = 8081, value_parser = clap::value_parser!(u16).range(1..))]
    admin_port: u16,
    /// The port for the other nodes.
    #[arg(long, value_name = "PORT", default_value_t = 8082, value_parser = clap::value_parser!(u16).range(1..))]
    peer_port: u16,
    /// The config file to write. Keys and tokens are put beside it.
    #[arg(long, default_value = PACKAGED_CONFIG)]
    config: PathBuf,
    /// The node's data directory, which must be empty, except for `setup --adopt`.
    #[arg(long, default_value = "/var/lib/stockraft")]
    data_dir: PathBuf,
    /// Run the node in this process. Without it, systemd starts the package's service.
    #[arg(long)]
    serve: bool,
}

#[derive(Args)]
pub(crate) struct SetupArgs {
    #[command(flatten)]
    node: NewNode,
    /// Do not bootstrap a cluster, so that `cluster restore` can.
    #[arg(long)]
    for_restore: bool,
    /// Take over the stopped node of a plain `stockraft serve` in --data-dir, with its data, tokens and settings.
    #[arg(long, conflicts_with = "for_restore")]
    adopt: bool,
    /// Serve the console only on the admin port, and not on port 443 of the domain.
    #[arg(long, requires = "domains")]
    private_console: bool,
}

#[derive(Args)]
pub(crate) struct JoinArgs {
    /// The token of `cluster invite`, or `env:NAME` or `file:PATH`.
    token: String,
    #[command(flatten)]
    node: NewNode,
    /// A PEM file with the CA of the inviting node's certificate, if that is neither the cluster's CA nor trusted by the
    /// system.
    #[arg(long, value_name = "FILE")]
    ca: Option<PathBuf>,
}

/// Parses a host. An IPv6 address gets the brackets that it has before a port.
fn host(text: &str) -> Result<String, String> {
    match text.parse::<Ipv6Addr>() {
        _ if text.trim_matches(['[', ']']).parse().is_ok_and(|ip: IpAddr| ip.is_unspecified()) => {
            Err("others cannot connect to it".into())
        }
        Ok(address) => Ok(format!("[{address}]")),
        Err(_) if connectors::settings::is_host(text) && text.is_ascii() => Ok(text.to_lowercase()),
        Err(_) => {
            Err("write a name or an address without scheme and port, as in eu.example.net".into())
        }
    }
}

fn directory(url: &str) -> Result<String, String> {
    connectors::settings::check_base_url(url).map(|()| url.into())
}

impl NewNode {
    fn region(&self) -> &str {
        self.region.as_deref().unwrap_or("main")
    }

    fn host(&self) -> &str {
        self.host.as_deref().unwrap_or("localhost")
    }

    /// The addresses of the public, the admin and the peer listener.
    fn addresses(&self) -> [SocketAddr; 3] {
        let own = self.host().trim_matches(['[', ']']).parse::<IpAddr>().ok();
        let ip = self.listen.unwrap_or_else(|| match own {
            _ if is_loopback(self.host()) => own.unwrap_or(Ipv4Addr::LOCALHOST.into()),
            Some(IpAddr::V6(_)) => Ipv6Addr::UNSPECIFIED.into(),
            _ => Ipv4Addr::UNSPECIFIED.into(),
        });
        let public = self.public_port.unwrap_or(if self.domains.is_empty() { 8080 } else { 443 });
        let opens_only_public =
            self.host.is_none() && self.domains.iter().any(|domain| !is_loopback(domain));
        let public_ip = if opens_only_public {
            self.listen.unwrap_or(Ipv4Addr::UNSPECIFIED.into())
        } else {
            ip
        };
        [(public_ip, public), (ip, self.admin_port), (ip, self.peer_port)].map(SocketAddr::from)
    }

    fn advertised(&self, port: u16) -> String {
        format!("{}:{port}", self.host())
    }

    /// Checks all that can fail on this machine, so that no invitation is used up in vain.
    fn check(&self) -> Result<(), CommandError> {
        if self.region().trim().is_empty() {
            return Err(CommandError::Usage("--region: name where the node runs, as in eu".into()));
        }
        files::prepare(self).map_err(CommandError::Operation)?;
        let bind = |(address, flag): (SocketAddr, &str)| {
            TcpListener::bind(address).map_err(|error| {
                let fix = server::listen_fix(&error);
                CommandError::Operation(format!(
                    "cannot listen on {address}: {error}{fix}. {flag} names another port"
                ))
            })
        };
        let public = if self.domains.is_empty() {
            "--public-port"
        } else {
            "The domain needs port 443. If you forward that port, --public-port"
        };
        let all = self.addresses().into_iter().zip([public, "--admin-port", "--peer-port"]);
        all.map(bind).collect::<Result<Vec<_>, _>>().map(drop)
    }
}

pub(crate) async fn setup(
    SetupArgs { mut node, for_restore, adopt, private_console }: SetupArgs,
) -> Result<(), CommandError> {
    node.has_public_console = !private_console && !node.domains.is_empty();
    let made = Authority::create(now_ms()).map_err(CommandError::Operation)?;
    let authority = AuthorityFiles { certificate: made.cert, key: made.key };
    if adopt {
        return Box::pin(adopt::run(node, authority)).await;
    }
    node.check()?;
    files::check_unused(&node.data_dir).map_err(CommandError::Operation)?;
    let token = |name: &str, scopes: &[&str]| {
        let secret = random_secret().map_err(|error| CommandError::Operation(error.to_string()))?;
        Ok::<_, CommandError>(GrantedToken {
            name: name.into(),
            secret,
            scopes: scopes.iter().map(ToString::to_string).collect(),
        })
    };
    let grant = NodeGrant {
        id: 1,
        cluster: "stockraft".into(),
        authority: Some(authority),
        tokens: vec![token("ops", &["read", "write", "admin"])?, token("monitoring", &["read"])?],
        sections_to_copy: Vec::new(),
    };
    let step = (!for_restore).then_some(FirstStart::Found);
    files::write(&node, &grant, files::config(&node, &grant), step)
        .map_err(CommandError::Operation)?;
    start(node, &grant, if for_restore { Awaited::Response } else { Awaited::OwnerLink }).await
}

pub(crate) async fn join(JoinArgs { token, node, ca }: JoinArgs) -> Result<(), CommandError> {
    if node.region.is_none() || node.host.is_none() {
        return Err(CommandError::Usage("a node that joins needs --region and --host".into()));
    }
    let token = connectors::settings::named_text(&token).unwrap_or(Ok(token));
    let invitation =
        token.and_then(|token| Invitation::parse(&token)).map_err(CommandError::Usage)?;
    let own = ca.map(|file| {
        std::fs::read_to_string(&file).map_err(|error| format!("{}: {error}", file.display()))
    });
    let trusted: String = invitation
        .authority_pem()
        .into_iter()
        .chain(own.transpose().map_err(CommandError::Usage)?)
        .collect();
    if !trusted.is_empty() {
        Authorities::parse(trusted.as_bytes())
            .map_err(|reason| CommandError::Usage(format!("the token or --ca: {reason}")))?
            .trust();
    }
    node.check()?;
    files::check_unused(&node.data_dir).map_err(CommandError::Operation)?;
    let request = JoinRequest {
        token: invitation.to_string(),
        attempt: random_secret().map_err(|error| CommandError::Operation(error.to_string()))?,
        region: node.region().into(),
        peer: node.advertised(node.peer_port),
        admin: node.advertised(node.admin_port),
    };
    let (client, call) =
        (ApiClient::new(&[&invitation.node], "none")?, calls::join_cluster(&request));
    let grant: NodeGrant = patiently(async || client.fetch(&call).await).await?;
    files::write(&node, &grant, files::config(&node, &grant), Some(FirstStart::Vote)).map_err(
        |reason| {
            CommandError::Operation(format!(
                "{reason}. Run `stockraft cluster remove {}` on a member, and join with a new token",
                grant.id
            ))
        },
    )?;
    if !grant.sections_to_copy.is_empty() {
        let sections = grant.sections_to_copy.join(", ");
        print_error(&format!(
            "note: copy these sections from the config file of {}, and reload: {sections}",
            invitation.node
        ));
    }
    start(node, &grant, Awaited::Vote).await
}

/// The last step of a started service that the command waits for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Awaited {
    Response,
    Vote,
    OwnerLink,
}

/// Starts the node, or says how to.
async fn start(node: NewNode, grant: &NodeGrant, awaited: Awaited) -> Result<(), CommandError> {
    domain::check(&node.domains).await;
    let (config, client_file) = (node.config.display(), files::beside(&node, files::CLIENT));
    print_line(&format!("This is node {} ({}). Its config is {config}.", grant.id, node.region()));
    print_line(&format!(
        "The console is at {}/. Its token and the settings for commands: . {}",
        files::console_url(&node, grant),
        client_file.display()
    ));
    if node.serve {
        return Box::pin(serve::run(Some(node.config), serve::Ports::default(), false)).await;
    }
    if node.config != Path::new(PACKAGED_CONFIG) || !Path::new("/run/systemd/system").exists() {
        print_line(&format!("Start it: stockraft serve --config {config}"));
        return Ok(());
    }
    let started =
        std::process::Command::new("systemctl").args(["enable", "--now", "stockraft"]).status();
    if !started.is_ok_and(|status| status.success()) {
        return Err(CommandError::Operation(
            "the config is written, but `systemctl enable --now stockraft` has failed".into(),
        ));
    }
    if let Some(client) = own_client(&node, grant) {
        Box::pin(follow(&node, &client, awaited)).await?;
    }
    print_line("It runs.");
    Ok(())
}

/// A client of the node on this machine; `None` if no token may ask it.
fn own_client(node: &NewNode, grant: &NodeGrant) -> Option<ApiClient> {
    let token = files::best_token(grant)?;
    let pem = grant
        .authority
        .as_ref()
        .map(|authority| Authorities::parse(authority.certificate.as_bytes()));
    pem.and_then(Result::ok).unwrap_or_default().trust();
    ApiClient::new(&[files::admin_url(node, grant)], &token.secret).ok()
}

/// Waits for the node's vote and for the certificate of its console, and prints the owner's link.
async fn follow(node: &NewNode, client: &ApiClient, awaited: Awaited) -> Result<(), CommandError> {
    let is_empty = awaited == Awaited::Response;
    let find: fn(&ClusterStatus) -> Option<String> = if is_empty { |_| None } else { missing_vote };
    if let Some(reason) = lasting_problem(client, find).await {
        let fix = "It goes on trying: `journalctl -u stockraft` says what it waits for";
        return Err(CommandError::Operation(format!("{reason}. {fix}")));
    }
    let problem = if node.has_public_console && !is_empty {
        print_line("Waiting for the certificate.");
        lasting_problem(client, missing_certificate).await
    } else {
        None
    };
    if awaited == Awaited::OwnerLink {
        let link = tokio::time::timeout(START_TIMEOUT, take_owner_link(&node.data_dir)).await;
        let link = link.unwrap_or_else(|_| "stockraft user invite NAME --role owner".into());
        print_line(&format!("Create the owner's login: {link}"));
    }
    if let Some(reason) = problem {
        let fix = "Check the DNS record and that port 443 is open. Then run `systemctl restart stockraft`";
        let message = format!("the console cannot be opened yet: {reason}. {fix}");
        // With a host, the node is usable on its admin port.
        if node.host.is_none() {
            return Err(CommandError::Operation(message));
        }
        print_error(&format!("warning: {message}"));
    }
    Ok(())
}

/// Polls the node's status until it has no such problem. Returns the last one after [`START_TIMEOUT`].
async fn lasting_problem(
    client: &ApiClient,
    find: fn(&ClusterStatus) -> Option<String>,
) -> Option<String> {
    let mut last = Some("the node does not respond".to_string());
    let poll = async {
        while last.is_some() {
            tokio::time::sleep(POLL_INTERVAL).await;
            if let Ok(status) = client.fetch(&calls::cluster_status()).await {
                last = find(&status);
            }
        }
    };
    let _ = tokio::time::timeout(START_TIMEOUT, Box::pin(poll)).await;
    last
}

fn missing_vote(status: &ClusterStatus) -> Option<String> {
    let is_voter = status.members.iter().any(|member| member.id == status.id && member.voter);
    (!is_voter).then(|| "the node has no vote yet".into())
}

fn missing_certificate(status: &ClusterStatus) -> Option<String> {
    let ordered = status.certificates.iter().find(|certificate| {
        certificate.purpose == CertificateUse::Public && certificate.ends_at.is_none()
    })?;
    Some(ordered.fault.clone().unwrap_or_else(|| "its certificate has not arrived".into()))
}

/// Waits for the file with the owner's link, and deletes it.
async fn take_owner_link(data_dir: &Path) -> String {
    let file = data_dir.join(server::OWNER_LINK);
    loop {
        if let Ok(link) = std::fs::read_to_string(&file) {
            let _ = std::fs::remove_file(&file);
            return link;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use clap::FromArgMatches as _;

    use super::*;

    // A single server would expose its API and its peer port, or a member of a cluster would hide them.
    #[test]
    fn a_domain_alone_opens_one_port() {
        for (line, expected) in [
            ("setup --domain a.example", ["0.0.0.0:443", "127.0.0.1:8081", "127.0.0.1:8082"]),
            (
                "setup --domain a.example --host a.example",
                ["0.0.0.0:443", "0.0.0.0:8081", "0.0.0.0:8082"],
            ),
        ] {
            let command = NewNode::augment_args(clap::Command::new("setup"));
            let matches = command.try_get_matches_from(line.split(' ')).unwrap();
            let node = NewNode::from_arg_matches(&matches).unwrap();
            assert_eq!(node.addresses().map(|address| address.to_string()), expected);
        }
    }
}
