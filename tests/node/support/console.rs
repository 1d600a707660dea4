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
}
