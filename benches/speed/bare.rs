//! The baseline for webhooks: a server without any guarantee.

use std::convert::Infallible;

use bytes::Bytes;
use http_body_util::{BodyExt, Collected, Full};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use parsing::signature::verify;

use crate::Fallible;
use crate::orders::{SECRET, asked};

/// Reads each body, verifies its HMAC and answers 200. Prints its address, and ends with its input.
pub(crate) async fn serve() -> Fallible<()> {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
    println!("{}", listener.local_addr()?);
    let serve = async {
        loop {
            let (stream, _) = listener.accept().await?;
            stream.set_nodelay(true)?;
            tokio::spawn(async move {
                let service = service_fn(|request: Request<Incoming>| async {
                    let (head, body) = request.into_parts();
                    let body = body.collect().await.map(Collected::to_bytes).unwrap_or_default();
                    let scheme = connectors::shopify::parser::signature::scheme(&[SECRET]);
                    let judged =
                        scheme.map(|scheme| verify(&scheme, &asked(&head.headers, &body), None));
                    let status = match judged {
                        Ok(Ok(_)) => StatusCode::OK,
                        _ => StatusCode::UNAUTHORIZED,
                    };
                    let mut response = Response::new(Full::new(Bytes::from_static(b"{}")));
                    *response.status_mut() = status;
                    Ok::<_, Infallible>(response)
                });
                let io = TokioIo::new(stream);
                // A client that closes its connection is not an error of the benchmark.
                let _ =
                    hyper::server::conn::http1::Builder::new().serve_connection(io, service).await;
            });
        }
    };
    let (mut parent, mut nowhere) = (tokio::io::stdin(), tokio::io::sink());
    tokio::select! {
        failed = serve => failed,
        _ = tokio::io::copy(&mut parent, &mut nowhere) => Ok(()),
    }
}
