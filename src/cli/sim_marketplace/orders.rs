//! Instructions for a running simulated marketplace, one on each line.

use std::time::Duration;

use marketplace::{OriginalOrder, Outage, ShopKind};

/// All instructions, for the response to `help`.
pub(super) const ALL: &str = "outage none|slow MS|error STATUS|limit SECONDS|timeout|drop|down; fault NAME CHANCE; \
    rate ORDERS_PER_SECOND; sell SKU UNITS; set SKU UNITS; hold SKU UNITS; checkout SKU UNITS; orders; \
    pay|ship|cancel|out-of-stock|resell [ORDER]; copy amazon|ebay|walmart NUMBER SKU UNITS; flash ORDERS; overwrite UNITS; expire; \
    rename SKU TEXT; delete SKU; remake SKU UNITS; subscriptions [off|delete]; show; help";

#[derive(Clone, Debug, PartialEq)]
pub(super) enum ShopInstruction {
    /// Sets the outage of its API.
    Outage(Outage),
    /// Sets the probability of a fault.
    Fault(String, f64),
    /// Sets the orders a second.
    Rate(f64),
    /// Sells units.
    Sell(String, u32),
    /// Sets a quantity by hand.
    Set(String, i64),
    /// Sets units aside without an order.
    Hold(String, u32),
    /// Orders units without paying for them.
    CheckOut(String, u32),
    /// Prints the open orders.
    Orders,
    /// Changes the order with this id, or all open orders that can be changed so.
    Change(OrderChange, Option<String>),
    /// Adds a copy of another channel's order for units of a SKU.
    CopyOf(OriginalOrder, String, u32),
    /// Takes so many orders, and loses their webhooks.
    Flash(u32),
    /// Sets every quantity, as another program does.
    Overwrite(i64),
    /// Gives the product of a SKU another text as its SKU.
    Rename(String, String),
    /// Deletes the product of a SKU.
    Delete(String),
    /// Makes the product of a SKU anew, with other ids and these units.
    Remake(String, u32),
    /// Makes all access tokens invalid.
    Expire,
    /// Prints the subscriptions that were made through its API.
    Subscriptions,
    /// Switches them off.
    SwitchOff,
    /// Deletes them.
    Unsubscribe,
    /// Prints the shown quantities.
    Show,
    /// Lists the instructions.
    Help,
}

/// What happens to an open order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OrderChange {
    Pay,
    Ship,
    Cancel,
    /// The seller cancels it for lack of stock.
    OutOfStock,
    /// It is cancelled, and another customer buys its units at once.
    Resell,
}

const FLASH_ORDERS_MAX: u32 = 100_000;

impl ShopInstruction {
    /// Parses a line. The error lists the valid instructions.
    pub(super) fn parse(line: &str) -> Result<Self, String> {
        let words: Vec<&str> = line.split_whitespace().collect();
        let wrong = || format!("{line:?} is not understood; there are: {ALL}");
        let number = |text: &str| text.parse::<f64>().ok().filter(|n| n.is_finite() && *n >= 0.0);
        Ok(match words.as_slice() {
            ["outage", rest @ ..] => Self::Outage(outage(rest).ok_or_else(wrong)?),
            ["fault", name, chance] => {
                let chance = number(chance).filter(|chance| *chance <= 1.0).ok_or_else(wrong)?;
                Self::Fault((*name).to_owned(), chance)
            }
            // The names of faults depend on the kind.
            ["fault", name] => Self::Fault((*name).to_owned(), f64::NAN),
            ["rate", rate] => Self::Rate(number(rate).ok_or_else(wrong)?),
            ["sell", sku, units] => {
                Self::Sell((*sku).to_owned(), units.parse().map_err(|_| wrong())?)
            }
            ["set", sku, units] => {
                Self::Set((*sku).to_owned(), units.parse().map_err(|_| wrong())?)
            }
            ["hold", sku, units] => {
                Self::Hold((*sku).to_owned(), units.parse().map_err(|_| wrong())?)
            }
            ["checkout", sku, units] => {
                Self::CheckOut((*sku).to_owned(), units.parse().map_err(|_| wrong())?)
            }
            ["orders"] => Self::Orders,
            [verb @ ("pay" | "ship" | "cancel" | "out-of-stock" | "resell"), order @ ..]
                if order.len() <= 1 =>
            {
                let change = match *verb {
                    "pay" => OrderChange::Pay,
                    "ship" => OrderChange::Ship,
                    "cancel" => OrderChange::Cancel,
                    "out-of-stock" => OrderChange::OutOfStock,
                    _ => OrderChange::Resell,
                };
                Self::Change(change, order.first().map(|order| (*order).to_owned()))
            }
            ["copy", source, number, sku, units] => {
                let sources = [ShopKind::Amazon, ShopKind::Ebay, ShopKind::Walmart];
                let source = sources.into_iter().find(|kind| kind.as_str() == *source);
                let original = OriginalOrder {
                    source: source.ok_or_else(wrong)?,
                    number: (*number).to_owned(),
                };
                Self::CopyOf(original, (*sku).to_owned(), units.parse().map_err(|_| wrong())?)
            }
            ["flash", orders] => {
                let orders = orders.parse().ok().filter(|orders| *orders <= FLASH_ORDERS_MAX);
                Self::Flash(orders.ok_or_else(wrong)?)
            }
            ["overwrite", units] => {
                Self::Overwrite(units.parse::<i32>().map_err(|_| wrong())?.into())
            }
            ["rename", sku, text] => Self::Rename((*sku).to_owned(), (*text).to_owned()),
            ["delete", sku] => Self::Delete((*sku).to_owned()),
            ["remake", sku, units] => {
                Self::Remake((*sku).to_owned(), units.parse().map_err(|_| wrong())?)
            }
            ["expire"] => Self::Expire,
            ["subscriptions"] => Self::Subscriptions,
            ["subscriptions", "off"] => Self::SwitchOff,
            ["subscriptions", "delete"] => Self::Unsubscribe,
            ["show"] => Self::Show,
            ["help"] => Self::Help,
            _ => return Err(wrong()),
        })
    }
}

fn outage(words: &[&str]) -> Option<Outage> {
    Some(match words {
        ["none"] => Outage::None,
        ["slow", ms] => Outage::Slow(Duration::from_millis(ms.parse().ok()?)),
        ["error", status] => {
            Outage::ServerError(status.parse().ok().filter(|status| (500..600).contains(status))?)
        }
        ["limit", seconds] => Outage::TooManyRequests { retry_after: seconds.parse().ok()? },
        ["timeout"] => Outage::TimeoutAfterApply,
        ["drop"] => Outage::DropAfterApply,
        ["down"] => Outage::Down,
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// If a word were taken for another one, a user would test something else.
    #[test]
    fn what_is_said_is_understood_or_refused() {
        let outage = |text: &str| ShopInstruction::parse(&format!("outage {text}"));
        assert_eq!(
            outage("slow 250"),
            Ok(ShopInstruction::Outage(Outage::Slow(Duration::from_millis(250))))
        );
        assert_eq!(
            outage("limit 3"),
            Ok(ShopInstruction::Outage(Outage::TooManyRequests { retry_after: 3 }))
        );
        assert_eq!(outage("down"), Ok(ShopInstruction::Outage(Outage::Down)));
        assert_eq!(
            ShopInstruction::parse(" fault row-error 0.5 "),
            Ok(ShopInstruction::Fault("row-error".into(), 0.5))
        );
        assert_eq!(
            ShopInstruction::parse("sell MUG 2"),
            Ok(ShopInstruction::Sell("MUG".into(), 2))
        );
        assert_eq!(
            ShopInstruction::parse("set MUG -2"),
            Ok(ShopInstruction::Set("MUG".into(), -2))
        );
        for wrong in [
            "",
            "outage",
            "outage error 404",
            "fault x 2",
            "sell MUG",
            "rate NaN",
            "stop",
            "ship 1 2",
            "copy etsy 1 MUG 1",
        ] {
            assert!(ShopInstruction::parse(wrong).is_err(), "{wrong:?}");
        }
    }
}
