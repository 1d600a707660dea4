//! A session of the console, without a browser's script.

use testkit::Node;
use testkit::http::Answer;

const SAME_ORIGIN: (&str, &str) = ("sec-fetch-site", "same-origin");

pub(crate) struct Browser<'a> {
    node: &'a Node,
    pub(crate) cookie: String,
}

impl<'a> Browser<'a> {
    pub(crate) async fn sign_in(node: &'a Node, token: &str) -> Self {
        let form = format!("token={token}");
        let response = node.api("POST", "/console/sign-in", &[SAME_ORIGIN], form).await.unwrap();
        assert_eq!(response.status, 204, "{}", response.text());
        Self { node, cookie: response.header("set-cookie").split(';').next().unwrap().into() }
    }

    /// Sends a request from a page of the console.
    pub(crate) async fn send(&self, method: &str, path: &str, form: String) -> Answer {
        let headers = [SAME_ORIGIN, ("cookie", self.cookie.as_str())];
        self.node.api(method, path, &headers, form).await.unwrap()
    }

    /// The HTML of a page below `/console/`.
    pub(crate) async fn page(&self, path: &str) -> String {
        let response = self.send("GET", &format!("/console/{path}"), String::new()).await;
        assert_eq!(response.status, 200, "{path}: {}", response.text());
        response.text()
    }

    /// Sends an action by its address in a page. Returns the page that follows, which has the message.
    pub(crate) async fn act(&self, address: &str) -> String {
        let address = address.replace("&amp;", "&").replace("&#38;", "&");
        let response = self.send("POST", &address, String::new()).await;
        assert_eq!(response.status, 303, "{address}: {}", response.text());
        self.page("overview").await
    }
}

/// The first address in a page that begins with this text.
pub(crate) fn address<'a>(page: &'a str, start: &str) -> &'a str {
    page.split('"').find(|part| part.starts_with(start)).expect(page)
}
