//! Finds a service's own reason in a failed response. The rest of the body may hold a customer's data, or a traceback.

use serde_json::Value;

use super::quoted;

/// The start of a body that is searched, unless it is JSON.
const SEARCHED_BYTES_MAX: usize = 16 << 10;
/// The longest plain text that counts as a reason.
const PLAIN_BYTES_MAX: usize = 300;
/// The places of the first error in a JSON body.
const ERRORS: [&str; 7] =
    ["/errors/0", "/errors/error/0", "/error/0", "/error/data", "/errors", "/error", ""];
/// The fields of an error with its text, by preference.
const TEXTS: [&str; 5] = ["longMessage", "message", "description", "error_description", "title"];
/// The fields that add to it. Amazon gives the same message for every denial, and the cause in `details`.
const DETAILS: [&str; 2] = ["details", "detail"];
/// The elements with a reason: of eBay's Trading API, of S3, and of any page.
const ELEMENTS: [&str; 3] = ["LongMessage", "Message", "title"];

/// The reason in a body of JSON, XML, HTML or plain text.
pub(super) fn reason(body: &[u8]) -> Option<String> {
    let text = match serde_json::from_slice::<Value>(body) {
        Ok(body) => of_json(&body),
        Err(_) => of_text(&String::from_utf8_lossy(body.get(..SEARCHED_BYTES_MAX).unwrap_or(body))),
    };
    text.map(|text| quoted(&text)).filter(|text| !text.is_empty())
}

fn of_json(body: &Value) -> Option<String> {
    let field = |error: &Value, names: &[&str]| {
        let mut texts = names.iter().filter_map(|name| error.get(name)?.as_str());
        texts.find(|text| !text.is_empty()).map(String::from)
    };
    let errors = || ERRORS.iter().filter_map(|pointer| body.pointer(pointer));
    let described = errors().find_map(|error| {
        // OAuth has its code beside the description.
        let code =
            if error.get("error_description").is_some() { field(error, &["error"]) } else { None };
        let parts = [code, field(error, &TEXTS), field(error, &DETAILS)];
        let mut parts: Vec<String> = parts.into_iter().flatten().collect();
        parts.dedup();
        let parts: Vec<&str> = parts.iter().map(String::as_str).collect();
        let (last, others) = parts.split_last()?;
        let others = others.iter().map(|part| part.trim_end_matches('.'));
        Some(others.chain([*last]).collect::<Vec<_>>().join(": "))
    });
    described.or_else(|| errors().find_map(Value::as_str).map(Into::into))
}

fn of_text(body: &str) -> Option<String> {
    let element = |name: &&str| {
        let (_, rest) = body.split_once(&format!("<{name}>"))?;
        Some(rest.split_once(&format!("</{name}>"))?.0)
    };
    let is_plain = body.len() <= PLAIN_BYTES_MAX
        && !body.contains(['<', '{', '=', char::REPLACEMENT_CHARACTER]);
    ELEMENTS.iter().find_map(element).or(is_plain.then_some(body)).map(Into::into)
}

#[cfg(test)]
mod tests {
    use super::*;

    // An expired secret was blamed on roles, and an app of another organisation got a bare "400 Bad Request".
    #[test]
    fn each_service_is_quoted() {
        for (body, expected) in [
            (
                r#"{"errors":[{"code":"Unauthorized","message":"Access is denied.","details":"The secret has expired."}]}"#,
                "Access is denied: The secret has expired.",
            ),
            (r#"{"errors":[{"message":"Short","longMessage":"Long","details":""}]}"#, "Long"),
            (r#"{"error":[{"description":"WM_SVC.NAME set blank"}]}"#, "WM_SVC.NAME set blank"),
            (r#"{"error":"invalid_client","error_description":"No."}"#, "invalid_client: No."),
            (r#"{"errors":"[API] Invalid API key"}"#, "[API] Invalid API key"),
            (r#"{"code":"rest_no_route","message":"No route"}"#, "No route"),
            ("<html><title>400 - Oauth error x</title>Ann", "400 - Oauth error x"),
            ("<Error><Code>A</Code><Message>Request has expired</Message>", "Request has expired"),
            ("Blocked by a firewall\n", "Blocked by a firewall"),
        ] {
            assert_eq!(reason(body.as_bytes()).as_deref(), Some(expected));
        }
        for body in ["", "<html><p>Ann Smith", r#"{"buyer":"Ann"}"#, "access_token=abc"] {
            assert_eq!(reason(body.as_bytes()), None, "{body}");
        }
    }
}
