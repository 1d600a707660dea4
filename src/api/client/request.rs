//! A request, built from the API's types.

use std::fmt::Display;
use std::marker::PhantomData;
use std::ops::Deref;

use hyper::Method;
use serde::Serialize;
use serde_json::Value;

use runtime::text::url_encoded;

/// A request whose response is a `T`. The functions of [`calls`](crate::calls) create it.
///
/// It only adds the type to an [`ApiRequest`], so that the code that sends it is compiled once.
#[must_use]
pub struct ApiCall<T> {
    request: ApiRequest,
    response: PhantomData<fn() -> T>,
}

/// The response of an operation that returns a file instead of JSON.
pub enum RawFile {}

impl<T> ApiCall<T> {
    /// Adds the fields of a struct to the query. A field that is `None` is left out.
    pub fn query(self, query: &impl Serialize) -> Self {
        self.request.query(query).typed()
    }

    /// Reads the response as another type, for a response with several forms or without a type in `schema`.
    pub fn read_as<U>(self) -> ApiCall<U> {
        self.request.typed()
    }
}

impl<T> Clone for ApiCall<T> {
    fn clone(&self) -> Self {
        self.request.clone().typed()
    }
}

impl<T> Deref for ApiCall<T> {
    type Target = ApiRequest;

    fn deref(&self) -> &ApiRequest {
        &self.request
    }
}

impl<T> From<ApiCall<T>> for ApiRequest {
    fn from(call: ApiCall<T>) -> Self {
        call.request
    }
}

/// A required or an optional body.
pub(crate) trait JsonBody {
    fn encode(self) -> serde_json::Result<Option<Value>>;
}

impl<T: Serialize> JsonBody for &T {
    fn encode(self) -> serde_json::Result<Option<Value>> {
        serde_json::to_value(self).map(Some)
    }
}

impl<T: Serialize> JsonBody for Option<&T> {
    fn encode(self) -> serde_json::Result<Option<Value>> {
        self.map_or(Ok(None), JsonBody::encode)
    }
}

/// A request to a node, without the node's address. A part that cannot be encoded is reported when it is sent.
#[derive(Clone, Debug)]
#[must_use]
pub struct ApiRequest {
    pub(crate) method: Method,
    /// The path and the query, encoded.
    target: String,
    pub(crate) body: Option<Value>,
    error: Option<String>,
}

impl ApiRequest {
    /// Fills the placeholders of a path in order. An argument may hold any text, also a slash.
    pub(crate) fn new(method: Method, path: &str, arguments: &[&dyn Display]) -> Self {
        let (mut target, mut arguments) = (String::new(), arguments.iter());
        for literal in path.split(['{', '}']).step_by(2) {
            target.push_str(literal);
            if let Some(argument) = arguments.next() {
                target.extend(url_encoded(&argument.to_string()));
            }
        }
        Self { method, target, body: None, error: None }
    }

    pub(crate) const fn typed<T>(self) -> ApiCall<T> {
        ApiCall { request: self, response: PhantomData }
    }

    fn query(mut self, query: &impl Serialize) -> Self {
        match serde_urlencoded::to_string(query) {
            Ok(pairs) if pairs.is_empty() => {}
            Ok(pairs) => {
                self.target.push(if self.target.contains('?') { '&' } else { '?' });
                self.target.push_str(&pairs);
            }
            Err(error) => self.error = Some(format!("the query cannot be encoded: {error}")),
        }
        self
    }

    /// Sets the body, which is sent as JSON.
    pub(crate) fn body(mut self, body: impl JsonBody) -> Self {
        match body.encode() {
            Ok(body) => self.body = body,
            Err(error) => self.error = Some(format!("the body cannot be encoded: {error}")),
        }
        self
    }

    #[must_use]
    pub const fn method(&self) -> &Method {
        &self.method
    }

    /// The body, if it has one.
    #[must_use]
    pub const fn json(&self) -> Option<&Value> {
        self.body.as_ref()
    }

    /// The encoded path and query.
    pub fn target(&self) -> Result<&str, crate::ClientError> {
        match &self.error {
            None => Ok(&self.target),
            Some(reason) => Err(crate::ClientError::Setup(reason.clone())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::calls;

    #[derive(Serialize)]
    struct Filter {
        sku: Option<&'static str>,
    }

    // A SKU with a slash or an ampersand would otherwise name another route, or add a filter.
    #[test]
    fn any_text_stays_one_segment_or_one_value() {
        let call = calls::get_stock("a/b?ö %").query(&Filter { sku: None });
        assert_eq!(call.target().unwrap(), "/v1/stock/a%2Fb%3F%C3%B6%20%25");
        let call = calls::list_stock().query(&Filter { sku: Some("a&b=+") });
        assert_eq!(
            call.query(&[("limit", 5)]).target().unwrap(),
            "/v1/stock?sku=a%26b%3D%2B&limit=5"
        );
        let call = calls::get_order_way("{order}", "#1");
        assert_eq!(call.target().unwrap(), "/v1/orders/%7Border%7D/%231/way");
    }

    // A node takes an empty body for the defaults, and may reject `null`.
    #[test]
    fn an_omitted_body_is_not_sent() {
        assert_eq!(calls::pause_topic("jobs", None).json(), None);
        assert_eq!(calls::put_policies(&Value::Null).json(), Some(&Value::Null));
    }
}
