//! The answers of a view, and the frame around a page.

use std::fmt::Display;

use askama::Template;
use axum::http::{Method, StatusCode};
use axum::response::{Html, IntoResponse, Redirect, Response};

use crate::assets::VERSION;
use crate::filters::{self, sentence};
use crate::menu::{self, MenuLink};
use crate::visit::{Visit, header};
use crate::wording::labelled;
use schema::access::TokenDetails;
use schema::errors::worded;
use schema::problem::{InputError, ProblemParameters, RequestOption};

/// The result of a view.
pub(crate) type Outcome = Result<Reply, Rejection>;

/// The answer of a view.
pub(crate) enum Reply {
    /// The content of a page, without the frame.
    Page { title: String, content: String },
    /// Elements that replace those with the same ids in the open page, such as a preview.
    Parts(String),
    /// An action has succeeded.
    Done(Done),
    /// A download, or a redirect to another site.
    File(Response),
}

/// A page with this content.
pub(crate) fn page(title: impl Into<String>, content: &impl Template) -> Outcome {
    Ok(Reply::Page { title: title.into(), content: content.render()? })
}

/// Elements that replace those with the same ids in the open page.
pub(crate) fn parts(elements: &impl Template) -> Outcome {
    Ok(Reply::Parts(elements.render()?))
}

/// A button beside a message.
#[derive(Clone, Debug)]
struct Offer {
    label: String,
    /// The address of its action, with the input in the query.
    action: String,
}

/// The result of an action that has succeeded.
#[derive(Clone, Debug)]
pub(crate) struct Done {
    text: String,
    offer: Option<Offer>,
    /// The page that follows, if it is not the one that sent the action.
    page: Option<String>,
}

impl Done {
    /// A result in a sentence.
    pub(crate) fn new(text: impl Into<String>) -> Self {
        let text: String = text.into();
        Self { text: labelled(&text), offer: None, page: None }
    }

    /// Offers the action that takes this one back.
    pub(crate) fn undo(self, action: String) -> Self {
        Self { offer: Some(Offer { label: "Undo".into(), action }), ..self }
    }

    pub(crate) const fn has_offer(&self) -> bool {
        self.offer.is_some()
    }

    /// Adds the API's warning.
    pub(crate) fn warn(self, warning: Option<String>) -> Self {
        let Some(warning) = warning else { return self };
        Self { text: format!("{}\nWarning: {warning}.", self.text), ..self }
    }

    /// Leads to another page.
    pub(crate) fn then(self, page: String) -> Self {
        Self { page: Some(page), ..self }
    }
}

impl From<Done> for Reply {
    fn from(done: Done) -> Self {
        Self::Done(done)
    }
}

/// The reason why a page cannot be shown, or an action was not done. The form of an action keeps its input.
#[derive(Debug)]
pub(crate) struct Rejection {
    pub(crate) status: StatusCode,
    /// The cause and the fix. It may have several lines.
    pub(crate) text: String,
    /// The options of the request that may fix it.
    pub(crate) options: Vec<RequestOption>,
    /// True if a sign-in lacks a valid one-time code.
    pub(crate) needs_code: bool,
    /// True if the question that was answered has changed, or is gone.
    pub(crate) is_outdated: bool,
    offer: Option<Offer>,
}

impl Rejection {
    /// Refuses a person's input.
    pub(crate) fn new(text: impl Into<String>) -> Self {
        Self::with(StatusCode::UNPROCESSABLE_ENTITY, text)
    }

    pub(crate) fn with(status: StatusCode, text: impl Into<String>) -> Self {
        Self {
            status,
            text: text.into(),
            options: Vec::new(),
            needs_code: false,
            is_outdated: false,
            offer: None,
        }
    }

    /// Offers an action as the fix.
    pub(crate) fn offer(self, label: impl Into<String>, action: String) -> Self {
        Self { offer: Some(Offer { label: label.into(), action }), ..self }
    }

    pub(crate) fn internal(error: &dyn Display) -> Self {
        tracing::error!(%error, "a request to the console failed");
        Self::with(StatusCode::INTERNAL_SERVER_ERROR, format!("This server failed: {error}."))
    }

    /// An error of the API, with a merchant's fix where that differs from a program's.
    pub(crate) fn of_api(status: StatusCode, detail: &str, parameters: &ProblemParameters) -> Self {
        let error = |InputError { line, reason, reason_codes }: &InputError| {
            let reason = worded(reason, reason_codes);
            line.map_or_else(|| sentence(&reason), |line| format!("Line {line}: {reason}"))
        };
        let text = match status {
            StatusCode::FORBIDDEN => "Your role or token does not allow this. Ask an owner.".into(),
            StatusCode::SERVICE_UNAVAILABLE => format!(
                "This server cannot reach enough of the others, so it cannot confirm anything now. Your input is kept: \
                 try again in a moment, and it counts once.\n({detail})"
            ),
            _ if parameters.errors.is_empty() => sentence(detail),
            _ => parameters.errors.iter().map(error).collect::<Vec<_>>().join("\n"),
        };
        let options = parameters.options.iter().filter_map(schema::OpenEnum::known).collect();
        Self { options, ..Self::with(status, text) }
    }

    /// The refusal as a message in the open page.
    pub(crate) fn message(self) -> Response {
        let text = labelled(&self.text);
        let message = Message { text: &text, offer: self.offer.as_ref(), is_refusal: true };
        html(self.status, &message)
    }
}

impl From<askama::Error> for Rejection {
    fn from(error: askama::Error) -> Self {
        Self::internal(&error)
    }
}

#[derive(Template)]
#[template(path = "message.html")]
struct Message<'a> {
    text: &'a str,
    offer: Option<&'a Offer>,
    is_refusal: bool,
}

#[derive(Template)]
#[template(path = "frame.html")]
struct Frame<'a> {
    title: &'a str,
    /// `None` on the pages that sign in.
    person: Option<&'a TokenDetails>,
    section: &'a str,
    links: Vec<MenuLink>,
    content: &'a str,
    message: Option<Message<'a>>,
    version: u64,
}

#[derive(Template)]
#[template(path = "refusal.html")]
struct RejectionPage<'a> {
    text: &'a str,
}

fn html(status: StatusCode, template: &impl Template) -> Response {
    match template.render() {
        Ok(text) => (status, Html(text)).into_response(),
        Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, error.to_string()).into_response(),
    }
}

/// The answer to any request without a session. The address stays, so the page follows after signing in.
pub(crate) fn sign_in_page() -> Response {
    door(StatusCode::UNAUTHORIZED, "Sign in", "")
}

/// The page on which an invited person sets their password.
pub(crate) fn join_page() -> Response {
    door(StatusCode::OK, "Set your password", "join")
}

fn door(status: StatusCode, title: &str, section: &str) -> Response {
    html(
        status,
        &Frame {
            title,
            person: None,
            section,
            links: Vec::new(),
            content: "",
            message: None,
            version: *VERSION,
        },
    )
}

fn framed(visit: &Visit, status: StatusCode, title: &str, content: &str) -> Response {
    // A page that refreshes itself must not take the message that is meant for another tab.
    let is_refresh = header(&visit.parts.headers, "console-refresh").is_some();
    let done = if is_refresh { None } else { visit.session.message.lock().take() };
    let message = done.as_ref().map(|done| Message {
        text: &done.text,
        offer: done.offer.as_ref(),
        is_refusal: false,
    });
    let section = visit.parts.uri.path().split('/').nth(2).unwrap_or_default();
    let (person, links) = (Some(&visit.token), menu::links(&visit.token, section));
    html(status, &Frame { title, person, section, links, content, message, version: *VERSION })
}

/// The HTTP answer for the result of a view.
pub(crate) fn respond(visit: &Visit, outcome: Outcome) -> Response {
    match outcome {
        Ok(Reply::Page { title, content }) => framed(visit, StatusCode::OK, &title, &content),
        Ok(Reply::Parts(elements)) => Html(elements).into_response(),
        Ok(Reply::File(response)) => response,
        Ok(Reply::Done(done)) => {
            let page = done.page.clone().unwrap_or_else(|| visit.back());
            *visit.session.message.lock() = Some(done).filter(|done| !done.text.is_empty());
            Redirect::to(&page).into_response()
        }
        Err(rejection) if visit.parts.method == Method::POST => rejection.message(),
        Err(Rejection { status, text, .. }) => {
            let content = RejectionPage { text: &text }.render().unwrap_or_default();
            framed(visit, status, "This page cannot be shown", &content)
        }
    }
}
