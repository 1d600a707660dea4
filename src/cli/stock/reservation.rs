//! `stockraft reservation …`

use clap::Subcommand;

use crate::cli::ask::{fetch, fetch_all};
use crate::cli::output::{Rows, cell, headings, show};
use crate::cli::{CommandError, NodeAddress};
use client::{ApiResponse, calls};
use schema::reservations::{
    More, ReservationDetails, ReserveRequest, UnitsOfSku, UnitsToReserve, UnitsToSell,
};

#[derive(Subcommand)]
pub(crate) enum ReservationCommand {
    /// Reserves all the given units, or none.
    #[command(
        after_help = "Example:\n  stockraft reservation create MUG-01=2 TEE-M=1 --ttl 15m --reference cart-7"
    )]
    Create {
        /// SKUs and units.
        #[arg(required = true, value_name = "SKU=UNITS", value_parser = line)]
        lines: Vec<UnitsOfSku>,
        /// The time until the reservation expires.
        #[arg(long, default_value = "15m", value_parser = humantime::parse_duration)]
        ttl: std::time::Duration,
        /// The location. Defaults to the first one that has enough.
        #[arg(long)]
        location: Option<String>,
        /// The channel that the units are for.
        #[arg(long)]
        channel: Option<String>,
        /// Your reference, such as a cart.
        #[arg(long)]
        reference: Option<String>,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Shows one reservation.
    #[command(after_help = "Example:\n  stockraft reservation get 0f8e4c1a-…")]
    #[command(visible_alias = "show")]
    Get {
        /// Its id.
        id: String,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Lists current reservations, and those that ended within a day.
    #[command(after_help = "Example:\n  stockraft reservation list --output json")]
    List {
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Sells all or a part of the held units.
    #[command(
        after_help = "Example:\n  stockraft reservation confirm 0f8e4c1a-… MUG-01=1 --reference order-9"
    )]
    Confirm {
        /// Its id.
        id: String,
        /// SKUs and units. Defaults to all that is held.
        #[arg(value_name = "SKU=UNITS", value_parser = line)]
        lines: Vec<UnitsOfSku>,
        /// Your reference for the sale.
        #[arg(long)]
        reference: Option<String>,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Releases the units that are still held.
    #[command(after_help = "Example:\n  stockraft reservation release 0f8e4c1a-…")]
    Release {
        /// Its id.
        id: String,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Extends a reservation.
    #[command(after_help = "Example:\n  stockraft reservation extend 0f8e4c1a-… --ttl 1h")]
    Extend {
        /// Its id.
        id: String,
        /// How long to hold the units from now.
        #[arg(long, default_value = "15m", value_parser = humantime::parse_duration)]
        ttl: std::time::Duration,
        #[command(flatten)]
        target: NodeAddress,
    },
}

/// Parses a SKU with units. The SKU may contain `=`.
fn line(text: &str) -> Result<UnitsOfSku, String> {
    let (sku, units) = text.rsplit_once('=').ok_or("write SKU=UNITS")?;
    let quantity = units.parse().map_err(|_| format!("{units:?} is not a whole number"))?;
    Ok(UnitsOfSku { sku: sku.into(), quantity })
}

pub(crate) async fn run(command: ReservationCommand) -> Result<(), CommandError> {
    let (target, call) = match command {
        ReservationCommand::Create { lines, ttl, location, channel, reference, target } => {
            let line = |UnitsOfSku { sku, quantity }| UnitsToReserve {
                sku,
                quantity,
                location: location.clone(),
            };
            let request = ReserveRequest {
                lines: lines.into_iter().map(line).collect(),
                sku: None,
                quantity: None,
                location: None,
                channel,
                ttl_s: ttl.as_secs(),
                reference,
            };
            (target, calls::create_reservation(&request))
        }
        ReservationCommand::Get { id, target } => (target, calls::get_reservation(&id)),
        ReservationCommand::List { target } => {
            let all = fetch_all(&target, calls::list_reservations()).await?;
            show(&target, &all, |all| rows(&all.items));
            return Ok(());
        }
        ReservationCommand::Confirm { id, lines, reference, target } => {
            let lines = (!lines.is_empty()).then_some(lines);
            (target, calls::confirm_reservation(&id, &UnitsToSell { lines, reference }))
        }
        ReservationCommand::Release { id, target } => (target, calls::release_reservation(&id)),
        ReservationCommand::Extend { id, ttl, target } => {
            (target, calls::extend_reservation(&id, &More { ttl_s: ttl.as_secs() }))
        }
    };
    let reservation = fetch(&target, call).await?;
    show(&target, &reservation, |reservation| rows(std::slice::from_ref(reservation)));
    Ok(())
}

/// One row for each line of each reservation.
fn rows(reservations: &[ApiResponse<ReservationDetails>]) -> Rows {
    let header =
        ["id", "status", "sku", "location", "held", "confirmed", "expires_at", "reference"];
    let mut rows = vec![headings(&header)];
    for reservation in reservations {
        rows.extend(reservation.lines.iter().map(|line| {
            vec![
                cell(&reservation.id),
                cell(&reservation.status),
                cell(&line.sku),
                cell(&line.location),
                cell(&line.held),
                cell(&line.confirmed),
                cell(&reservation.expires_at),
                cell(&reservation.reference),
            ]
        }));
    }
    rows
}
