//! Sending by SMTP. A mail is plain text, and no header has foreign text.

use lettre::message::Mailbox;
use lettre::message::header::{ContentType, HeaderName, HeaderValue};
use lettre::transport::smtp::authentication::Credentials;
use lettre::transport::smtp::client::{Certificate, Tls, TlsParameters};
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
        for authority in base::http::trusted() {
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
    let mut transport = transport.port(config.port()).tls(tls);
    if let Some((user, password)) = config.user.as_ref().zip(config.password.as_ref()) {
        transport = transport.credentials(Credentials::new(user.clone(), password.expose().into()));
    }
    Ok(transport.build())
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
