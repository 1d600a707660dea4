//! `stockraft channel backorders`: the listings that keep selling at 0.

use clap::{ArgGroup, Args};

use crate::cli::ask::{fetch, show_all};
use crate::cli::output::{Rows, cell, headings};
use crate::cli::{CommandError, NodeAddress, one_of};
use client::{ApiResponse, calls};
use schema::OpenEnum;
use schema::catalogue::{BackorderAnswer, BackorderIntent, CatalogueListing, CatalogueQuery};

#[derive(Args)]
#[command(group(ArgGroup::new("listings").args(["ids", "all"])))]
pub(crate) struct BackordersArgs {
    /// The channel.
    channel: String,
    /// Your decision on backorders. Sales below 0 count as oversold only if they are unintended.
    #[arg(value_parser = one_of::<BackorderIntent>(), requires = "listings")]
    answer: Option<OpenEnum<BackorderIntent>>,
    /// The ids of the listings that the decision applies to.
    ids: Vec<String>,
    /// Apply the decision to all listings that have none of their own, including future ones.
    #[arg(long, requires = "answer")]
    all: bool,
    #[command(flatten)]
    target: NodeAddress,
}

pub(crate) async fn run(args: BackordersArgs) -> Result<(), CommandError> {
    let BackordersArgs { channel, answer, ids, all, target } = args;
    if let Some(answer) = answer {
        let answer = BackorderAnswer { ids: (!all).then_some(ids), answer };
        fetch(&target, calls::answer_backorders(&channel, &answer)).await?;
    }
    let query = CatalogueQuery { backorders: true, ..CatalogueQuery::default() };
    show_all(&target, calls::list_catalogue(&channel).query(&query), rows).await
}

fn rows(listings: &[ApiResponse<CatalogueListing>]) -> Rows {
    let row = |answer: &ApiResponse<CatalogueListing>| {
        Some(vec![
            cell(&answer.listed.id),
            cell(&answer.name),
            cell(&answer.sku),
            cell(answer.backorders.as_ref()?),
        ])
    };
    std::iter::once(headings(&["id", "name", "sku", "backorders"]))
        .chain(listings.iter().filter_map(row))
        .collect()
}
