//! The metrics, from the registry of a node.

use node::metrics::NodeMetrics;

use super::{Page, code_list, escape};

/// Describes a family from its lines after `# HELP `.
fn row(family: &str) -> Vec<String> {
    let mut lines = family.lines();
    let (name, help) = lines.next().unwrap().split_once(' ').unwrap();
    let (_, kind) = lines.next().unwrap().rsplit_once(' ').unwrap();
    let sample = lines.find(|line| !line.starts_with('#')).unwrap();
    let pairs = sample.split(['{', ',']).filter_map(|pair| pair.split_once('='));
    let labels = code_list(pairs.map(|(label, _)| label).filter(|label| *label != "le"));
    let suffix = match kind {
        "counter" => "_total",
        "info" => "_info",
        _ => "",
    };
    vec![format!("`{name}{suffix}`"), kind.into(), labels, escape(help)]
}

#[test]
fn the_page_is_current() {
    let mut page = Page::new("Metrics", "src/node/metrics");
    page.add(
        "Each node serves these metrics at `/metrics` on its admin listener. A metric with labels is absent \
         until it has a sample. A gauge that says whether something is true has the value 1 or 0. See \
         [monitoring](../operate/monitoring.md) for scraping and alerts.",
    );
    let described = NodeMetrics::describe().unwrap();
    let mut rows: Vec<_> = described.split("# HELP ").skip(1).map(row).collect();
    rows.sort();
    // A new node has no sample of this family.
    let webhooks = rows.iter().find(|cells| cells[0] == "`stockraft_webhooks_total`").unwrap();
    assert_eq!(webhooks[2], "`channel`, `status`");
    page.table(&["Metric", "Type", "Labels", "Description"], rows);
    page.check("metrics.md");
}
