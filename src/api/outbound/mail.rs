//! Sending by SMTP. A mail is plain text, and no header has foreign text.

use lettre::message::Mailbox;
use lettre::message::header::{ContentType, HeaderName, HeaderValue};
use lettre::transport::smtp::authentication::Credentials;
use lettre::transport::smtp::client::{Certificate, Tls, TlsParameters};
use lettre::transport::smtp::extension::ClientId;
use lettre::{Address, AsyncSmtpTransport, AsyncTransport as _, Tokio1Executor};

use crate::message::Message;
use config::{MailConfig, MailSecurity};
use connectors::settings::without_secrets;

type Failure = Box<dyn std::error::Error + Send + Sync>;

/// Sends a message. `id` is the unique part of its `Message-ID`.
pub async fn send(config: &MailConfig, message: &Message<'_>, id: &str) -> Result<(), String> {
    let sent =
        async { Ok::<_, Failure>(transport(config)?.send(mail(config, message, id)?).await?) };
    // A server may repeat the password in its refusal.
    sent.await
        .map(drop)
        .map_err(|error| format!("{}: {}", config.server, without_secrets(&error.to_string())))
}

fn transport(config: &MailConfig) -> Result<AsyncSmtpTransport<Tokio1Executor>, Failure> {
    let parameters = || -> Result<TlsParameters, Failure> {
        let mut parameters = TlsParameters::builder(config.host().into());
        for authority in runtime::http::trusted() {
            parameters =
                parameters.add_root_certificate(Certificate::from_der(authority.to_vec())?);
        }
        if let Some(ca) = &config.ca {
            parameters =
                parameters.add_root_certificate(Certificate::from_pem(&std::fs::read(ca)?)?);
        }
        Ok(parameters.build_rustls()?)
    };
    let tls = match config.security() {
        MailSecurity::Starttls => Tls::Required(parameters()?),
        MailSecurity::Tls => Tls::Wrapper(parameters()?),
        MailSecurity::Plain => Tls::None,
    };
    let transport = AsyncSmtpTransport::<Tokio1Executor>::builder_dangerous(config.host());
    let mut transport =
        transport.port(config.port()).tls(tls).hello_name(ClientId::Domain(own_name(config)?));
    if let Some((user, password)) = config.user.as_ref().zip(config.password.as_ref()) {
        transport = transport.credentials(Credentials::new(user.clone(), password.expose().into()));
    }
    Ok(transport.build())
}

/// The name in the greeting. Relays refuse an address on loopback, and a name without a domain (RFC 5321, 2.3.5). A container
/// seldom has a full name, so the sender's domain stands in for it.
fn own_name(config: &MailConfig) -> Result<String, Failure> {
    let host = rustix::system::uname().nodename().to_string_lossy().into_owned();
    let is_full = host.contains('.') && !host.starts_with("localhost");
    Ok(if is_full { host } else { config.from.parse::<Address>()?.domain().into() })
}

fn mail(config: &MailConfig, message: &Message<'_>, id: &str) -> Result<lettre::Message, Failure> {
    let from: Address = config.from.parse()?;
    // This header keeps out-of-office replies away (RFC 3834).
    let automatic =
        HeaderValue::new(HeaderName::new_from_ascii_str("Auto-Submitted"), "auto-generated".into());
    let mut mail = lettre::Message::builder()
        .message_id(Some(format!("<{id}@{}>", from.domain())))
        .from(Mailbox::new(Some("stockraft".into()), from))
        .subject(&message.subject)
        .raw_header(automatic)
        .header(ContentType::TEXT_PLAIN);
    for to in &config.to {
        mail = mail.to(Mailbox::new(None, to.parse()?));
    }
    let mut lines = message.lines(true);
    lines.push(message.ending.clone());
    Ok(mail.body(lines.join("\n"))?)
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead as _, BufReader, Write as _};

    use super::*;

    // Google's relay refuses `EHLO [127.0.0.1]`, and then no alert arrives.
    #[tokio::test]
    async fn the_greeting_has_a_full_host_name() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let server = listener.local_addr().unwrap().to_string();
        let greeting = std::thread::spawn(move || {
            let (mut stream, mut line) = (listener.accept().unwrap().0, String::new());
            stream.write_all(b"220 ready\r\n").unwrap();
            BufReader::new(stream).read_line(&mut line).unwrap();
            line
        });
        let config = serde_json::json!({ "server": server, "security": "plain", "from": "a@shop.example", "to": [] });
        let transport = transport(&serde_json::from_value(config).unwrap()).unwrap();
        assert!(transport.test_connection().await.is_err());
        let greeting = greeting.join().unwrap();
        let name = greeting.trim_end().strip_prefix("EHLO ").unwrap();
        assert!(
            name.contains('.') && !name.starts_with('[') && !name.starts_with("localhost"),
            "{name}"
        );
    }
}
