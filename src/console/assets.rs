//! The style, the script and the pictures. They are in the binary, so the console works without a network.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::LazyLock;

use axum::http::header;
use axum::response::{IntoResponse, Response};

use crate::guide;

const STYLE: &str = concat!(
    include_str!("static/console.css"),
    include_str!("static/navigation.css"),
    include_str!("static/products.css"),
    include_str!("static/guide.css")
);
const SCRIPT: &str = concat!(
    include_str!("static/idiomorph.js"),
    ";\n",
    include_str!("static/console.js"),
    include_str!("static/products.js"),
    include_str!("static/scan.js")
);
const ICON: &str = include_str!("static/icon.svg");

/// A hash of the files. It is part of their addresses, so that a browser may keep them for good.
pub(crate) static VERSION: LazyLock<u64> = LazyLock::new(|| {
    let mut hasher = DefaultHasher::new();
    [STYLE, SCRIPT, ICON].hash(&mut hasher);
    for page in guide::PAGES {
        page.picture.hash(&mut hasher);
    }
    hasher.finish()
});

/// The file at a path below `/console/`.
pub(crate) fn get(path: &str) -> Option<Response> {
    let (kind, bytes) = match path {
        "static/console.css" => ("text/css; charset=utf-8", STYLE.as_bytes()),
        "static/console.js" => ("text/javascript; charset=utf-8", SCRIPT.as_bytes()),
        "static/icon.svg" => ("image/svg+xml", ICON.as_bytes()),
        _ => {
            let name = path.strip_prefix("static/images/")?.strip_suffix(".png")?;
            ("image/png", guide::find(name)?.picture)
        }
    };
    let cache_control = (header::CACHE_CONTROL, "max-age=31536000, immutable");
    Some(([(header::CONTENT_TYPE, kind), cache_control], bytes).into_response())
}
