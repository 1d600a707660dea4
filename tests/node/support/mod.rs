//! Helpers that several areas share.

pub(crate) mod api;
pub(crate) mod command;
pub(crate) mod console;
pub(crate) mod mugs;
pub(crate) mod seller;

/// Defines one test that plays scenarios in turn on one node with the default config. They must use different SKUs and topics.
macro_rules! share_node {
    ($test:ident: $($scenario:ident,)+) => {
        #[tokio::test(flavor = "multi_thread")]
        async fn $test() {
            let cluster = testkit::Cluster::start(1, |_| ()).await;
            $(
                eprintln!("scenario: {}", stringify!($scenario));
                $scenario(&cluster.nodes[0]).await;
            )+
        }
    };
}
pub(crate) use share_node;
