//! `stockraft plan`: what a buffer costs, and what it saves.
//!
//! * The buffer is the smallest one that is exceeded with at most the given risk, if sales are random (Poisson). With
//!   shared stock, it covers the sales of the other channels during the lag. With split stock, it covers the channel's
//!   own.
//! * Oversells a year with shared stock: each time that the stock is sold out (v · 8760 / stock times a year), the last
//!   unit is sold on channel i with the probability `v_i / v`, and the other channels continue to sell for one lag.
//!   Beyond the buffer b, that is `E[(X − b)⁺]` with X ~ `Poisson((v − v_i) · lag)`: see [`poisson`].
//! * With split stock there are none: no channel sells from another's share, and no raise is sent that could oversell.
//! * Stranded units: with shared stock, the smallest buffer, which no channel shows. With split stock, all buffers.
//!   Without any rebalance, `√(S p (1 − p) / 2π)` units are wanted on channel i while they lie in other shares, when S
//!   units are sold. This is the normal approximation of the binomial distribution, whose loss at its mean is
//!   `σ / √2π`.

use std::time::Duration;

use clap::Args;
use serde::Serialize;

use crate::cli::ask::{fetch, fetch_all};
use crate::cli::output::{Rows, headings, show};
use crate::cli::{CommandError, NodeAddress};
use client::calls;
use config::{Fraction, in_percent};
use node::leader::poisson::{self, float};

const HOURS_A_YEAR: f64 = 8_760.0;

#[derive(Args)]
pub(crate) struct PlanArgs {
    /// The SKU. Values that you do not give are read from the node.
    #[arg(long, required_unless_present = "velocity")]
    sku: Option<String>,
    /// Units sold per hour, across all channels.
    #[arg(long)]
    velocity: Option<f64>,
    /// Time until a channel shows a sale made elsewhere. Defaults to the longest measured one.
    #[arg(long)]
    lag: Option<humantime::Duration>,
    /// The accepted probability, each time, that the safety stock is too small.
    #[arg(long, default_value = "0.1%")]
    risk: String,
    /// Number of channels, each with the same sales. Used with --velocity.
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u32).range(1..=256))]
    channels: u32,
    /// Units sold between two restocks. Defaults to the available stock.
    #[arg(long, value_parser = clap::value_parser!(i64).range(1..))]
    stock: Option<i64>,
    #[command(flatten)]
    target: NodeAddress,
}

struct PlanInput {
    /// Units an hour, by channel.
    channels: Vec<(String, f64)>,
    lag: Duration,
    risk: f64,
    stock: f64,
}

/// A plan with the SKU and the risk that it is for, as `--output json` prints it.
#[derive(Serialize)]
struct PlanReport {
    sku: Option<String>,
    risk: String,
    #[serde(flatten)]
    plan: Plan,
}

/// The buffers, and their effects with shared and with split stock.
#[derive(Debug, Serialize)]
struct Plan {
    lag_ms: u64,
    velocity_per_hour: f64,
    stock: f64,
    sold_out_a_year: f64,
    channels: Vec<ChannelBuffers>,
    shared: BufferEffects,
    split: BufferEffects,
}

/// The buffers of one channel, in units.
#[derive(Debug, Serialize)]
struct ChannelBuffers {
    channel: String,
    velocity_per_hour: f64,
    buffer_shared: i64,
    buffer_split: i64,
}

/// The units that buffers save and strand.
#[derive(Debug, Serialize)]
struct BufferEffects {
    oversells_a_year_without_buffer: f64,
    oversells_a_year: f64,
    stranded: i64,
    /// Set for split stock.
    #[serde(skip_serializing_if = "Option::is_none")]
    in_other_shares_without_rebalance: Option<f64>,
}

pub(crate) async fn run(plan: PlanArgs) -> Result<(), CommandError> {
    let risk = Fraction::parse(&plan.risk)
        .map_err(|reason| CommandError::Usage(format!("--risk: {reason}")))?;
    if risk.0 == 0 {
        return Err(CommandError::Usage(
            "--risk: above 0%; no buffer is large enough for none".into(),
        ));
    }
    if plan.velocity.is_some_and(|velocity| !(velocity.is_finite() && velocity >= 0.0)) {
        return Err(CommandError::Usage("--velocity: units an hour, 0 or more".into()));
    }
    let mut lag = plan.lag.map(Into::into);
    let mut stock = plan.stock;
    let channels = match (plan.velocity, &plan.sku) {
        (Some(velocity), _) => {
            let each = velocity / f64::from(plan.channels);
            (1..=plan.channels).map(|n| (format!("channel {n}"), each)).collect()
        }
        (None, Some(sku)) => {
            let figures = fetch_sku(&plan.target, sku).await?;
            lag = lag.or(figures.lag);
            stock = stock.or(Some(figures.available.max(1)));
            figures.channels
        }
        (None, None) => Vec::new(),
    };
    let promised = Duration::from_millis(state::limits::WINDOW_SALE_MS);
    let given = PlanInput {
        channels,
        lag: lag.unwrap_or(promised),
        risk: f64::from(risk.0) / f64::from(state::allocation::policy::WHOLE_PPM),
        stock: float(stock.unwrap_or(100).unsigned_abs()),
    };
    let report = PlanReport { sku: plan.sku, risk: in_percent(risk.0), plan: given.plan() };
    show(&plan.target, &report, rows);
    Ok(())
}

/// A node's data of a SKU.
struct SkuOnNode {
    channels: Vec<(String, f64)>,
    available: i64,
    lag: Option<Duration>,
}

async fn fetch_sku(target: &NodeAddress, sku: &str) -> Result<SkuOnNode, CommandError> {
    let stock = fetch(target, calls::get_stock(sku)).await?;
    let channels: Vec<(String, f64)> = stock
        .channels
        .iter()
        .map(|(name, listing)| (name.clone(), listing.velocity_per_hour))
        .collect();
    if channels.is_empty() {
        let reason = format!("{sku:?} is listed on no channel: give --velocity and --channels");
        return Err(CommandError::Operation(reason));
    }
    let all = fetch_all(target, calls::list_channels()).await?;
    let listed = all.items.iter().filter(|channel| stock.channels.contains_key(&channel.name));
    let lag = listed.filter_map(|channel| channel.lag_ms).max().map(Duration::from_millis);
    Ok(SkuOnNode { channels, available: stock.total.available, lag })
}

impl PlanInput {
    fn plan(&self) -> Plan {
        let hours = self.lag.as_secs_f64() / 3_600.0;
        let all: f64 = self.channels.iter().map(|(_, velocity)| velocity).sum();
        let part = |velocity: f64| if all > 0.0 { velocity / all } else { 0.0 };
        let shared = |velocity: f64| poisson::buffer((all - velocity).max(0.0) * hours, self.risk);
        let split = |velocity: f64| poisson::buffer(velocity * hours, self.risk);
        let min = self.channels.iter().map(|(_, v)| shared(*v)).min().unwrap_or(0);
        let of_split: i64 = self.channels.iter().map(|(_, v)| split(*v)).sum();
        let sold_out = all * HOURS_A_YEAR / self.stock;
        let oversold = |buffer: i64| -> f64 {
            let each = self.channels.iter().map(|(_, velocity)| {
                let others = (all - velocity).max(0.0) * hours;
                part(*velocity) * poisson::beyond(others, buffer)
            });
            sold_out * each.sum::<f64>()
        };
        let elsewhere = |(_, velocity): &(String, f64)| {
            let p = part(*velocity);
            (self.stock * p * (1.0 - p) / std::f64::consts::TAU).sqrt()
        };
        let elsewhere: f64 = self.channels.iter().map(elsewhere).sum();
        let channels = self.channels.iter().map(|(name, velocity)| ChannelBuffers {
            channel: name.clone(),
            velocity_per_hour: *velocity,
            buffer_shared: shared(*velocity),
            buffer_split: split(*velocity),
        });
        Plan {
            lag_ms: u64::try_from(self.lag.as_millis()).unwrap_or(u64::MAX),
            velocity_per_hour: all,
            stock: self.stock,
            sold_out_a_year: sold_out,
            channels: channels.collect(),
            shared: BufferEffects {
                oversells_a_year_without_buffer: oversold(0),
                oversells_a_year: oversold(min),
                stranded: min,
                in_other_shares_without_rebalance: None,
            },
            split: BufferEffects {
                oversells_a_year_without_buffer: 0.0,
                oversells_a_year: 0.0,
                stranded: of_split,
                in_other_shares_without_rebalance: Some(elsewhere),
            },
        }
    }
}

/// A number with up to three decimals.
fn number(value: f64) -> String {
    format!("{value:.3}").trim_end_matches('0').trim_end_matches('.').to_string()
}

fn rows(PlanReport { sku, risk, plan }: &PlanReport) -> Rows {
    let mut rows = vec![
        vec!["sku".into(), sku.as_deref().unwrap_or("-").into()],
        vec!["sold an hour".into(), number(plan.velocity_per_hour)],
        vec!["lag".into(), format!("{} ms", plan.lag_ms)],
        vec!["risk".into(), risk.clone()],
        vec!["stock".into(), number(plan.stock)],
        vec!["sold out a year".into(), number(plan.sold_out_a_year)],
        Vec::new(),
        headings(&["channel", "sold an hour", "buffer shared", "buffer split"]),
    ];
    rows.extend(plan.channels.iter().map(|buffers| {
        vec![
            buffers.channel.clone(),
            number(buffers.velocity_per_hour),
            buffers.buffer_shared.to_string(),
            buffers.buffer_split.to_string(),
        ]
    }));
    rows.push(Vec::new());
    rows.push(headings(&["", "oversells a year", "without buffers", "stranded"]));
    for (mode, effects) in [("shared", &plan.shared), ("split", &plan.split)] {
        rows.push(vec![
            mode.into(),
            number(effects.oversells_a_year),
            number(effects.oversells_a_year_without_buffer),
            effects.stranded.to_string(),
        ]);
    }
    let elsewhere = number(plan.split.in_other_shares_without_rebalance.unwrap_or(0.0));
    rows.push(Vec::new());
    rows.push(vec![format!(
        "without rebalancing {elsewhere} more lie in other shares, on average"
    )]);
    rows
}

#[cfg(test)]
mod tests {

    use super::*;

    // A wrong plan is worse than none, whether it promises too little or asks for too much.
    #[test]
    fn a_plan_adds_up() {
        let given = |channels: &[f64], lag: u64| PlanInput {
            channels: channels.iter().map(|v| (v.to_string(), *v)).collect(),
            lag: Duration::from_secs(lag),
            risk: 0.001,
            stock: 100.0,
        };
        // Each of the two channels learns late of the other's four sales an hour: 5, as in the table.
        let plan = given(&[4.0, 4.0], 900).plan();
        assert_eq!(plan.channels[0].buffer_shared, 5);
        assert_eq!((plan.shared.stranded, plan.split.stranded), (5, 10));
        // The stock is sold out 700.8 times a year, and the other channel sells one more each time.
        let bare = plan.shared.oversells_a_year_without_buffer;
        assert!((bare - 700.8).abs() < 1e-6, "{plan:?}");
        let left = plan.shared.oversells_a_year;
        assert!(left > 0.0 && left < 0.001 * bare, "{plan:?}");
        // A single channel cannot oversell, nor one without a lag, nor one that sells nothing.
        for alone in [given(&[8.0], 900), given(&[4.0, 4.0], 0), given(&[0.0, 0.0], 900)] {
            let shared = alone.plan().shared;
            assert!(shared.oversells_a_year_without_buffer == 0.0, "{shared:?}");
            assert_eq!(shared.stranded, 0, "{shared:?}");
        }
        let report = PlanReport { sku: None, risk: "0.1%".into(), plan };
        assert!(rows(&report).iter().flatten().any(|cell| cell == "700.8"));
    }
}
