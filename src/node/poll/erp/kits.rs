//! Gives the ledger's kits the components of an ERP's bills of materials.

use std::collections::BTreeMap;

use parsing::kits::{Kit, Product};
use state::command::SkuSettings;
use state::stock::kits::Parts;
use state::{Amount, Command, Data, Reply};

use crate::inbox::RecordStore;
use crate::metrics::notes::{ChannelWork, NoteKind};
use crate::poll::{PROPOSE_TIMEOUT, Poller};
use crate::replica::cluster_view::ClusterView;

/// Kits whose faults one note names.
const NAMED_MAX: usize = 5;

/// The SKU of a product, if the ledger has it.
fn sku_of(data: &Data, channel: &str, product: &Product) -> Option<String> {
    let sku = data.names.resolve(channel, Some(&product.listing), product.sku.as_deref());
    sku.filter(|sku| data.stock.get(sku.as_str()).is_some())
}

/// The SKU of a kit that the ledger knows, with the components that it must get, or why it cannot. `None` if it has
/// them already.
fn change_of(data: &Data, channel: &str, kit: &Kit) -> Option<(String, Result<Parts, String>)> {
    let sku_of = |product: &Product| sku_of(data, channel, product);
    let sku = sku_of(&kit.product)?;
    let parts = kit.parts.clone().and_then(|parts| {
        let mut sums: BTreeMap<String, Amount> = BTreeMap::new();
        for (part, units) in parts {
            let name = part.sku.as_ref().unwrap_or(&part.listing);
            let part_sku =
                sku_of(&part).ok_or(format!("its component {name:?} is not one of your SKUs"))?;
            *sums.entry(part_sku).or_default() +=
                parsing::json::amount(units).unwrap_or(Amount::MAX);
        }
        Ok(sums.into_iter().collect::<Parts>())
    });
    match &parts {
        Ok(parts) if parts.is_empty() || *parts == data.kits.parts(&sku) => None,
        _ => Some((sku, parts)),
    }
}

impl<A: ClusterView, S: RecordStore> Poller<A, S> {
    /// Gives the SKUs that are kits in the ERP their components, and names those that cannot have them. Also notes
    /// unreadable tills.
    pub(in crate::poll) async fn follow_kits(&self) {
        let Some(erp) = self.source.erp() else { return };
        let name = self.channel.name.as_str();
        if let Ok(is_hidden) = erp.hides_till_sales().await {
            let note = is_hidden.then(|| NoteKind::TillsUnreadable.into());
            self.note(ChannelWork::Tills, note);
        }
        let kits = match erp.kits().await {
            Ok(kits) => kits,
            Err(error) => {
                let reason = NoteKind::KitsUnreadable.with(error);
                return self.note(ChannelWork::Kits, Some(reason));
            }
        };
        let mut errors = Vec::new();
        for kit in &kits {
            let change = self.cluster.read_state(|state| change_of(state.data(), name, kit));
            let Some((sku, parts)) = change else { continue };
            let done = match parts {
                Ok(parts) => self.compose(&sku, parts).await,
                Err(reason) => Err(reason),
            };
            errors.extend(done.err().map(|reason| format!("{sku:?}: {reason}")));
        }
        let count = errors.len();
        errors.truncate(NAMED_MAX);
        let note = NoteKind::KitsDiffer(count).with(errors.join("; "));
        self.note(ChannelWork::Kits, (count > 0).then_some(note));
    }

    async fn compose(&self, sku: &str, parts: Parts) -> Result<(), String> {
        let settings = SkuSettings { components: Some(parts), ..SkuSettings::default() };
        let command = Command::Map { sku: sku.into(), settings };
        let committed = self.cluster.propose(&command, PROPOSE_TIMEOUT).await;
        let reply = committed.map_err(|error| error.to_string())?;
        if let Ok(Reply::Rejected(reason)) = cluster::codec::decode(&reply.bytes) {
            return Err(reason);
        }
        tracing::info!(channel = self.channel.name, sku, "a kit has the components of its bill");
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use state::{Stamp, State};

    use super::*;

    // A bill that changed from 1 to 2.5 kg left the old components in place, so 20 kits were offered for 20 kg.
    #[test]
    fn a_kit_follows_its_bill_or_is_named() {
        let mut state = State::current();
        let kit = Some(vec![("SUGAR".into(), Amount::ONE)]);
        for (index, sku, components) in [(1, "SUGAR", None), (2, "SET", kit)] {
            let settings = SkuSettings { components, ..SkuSettings::default() };
            state.apply(Stamp { index, now: 1 }, Command::Map { sku: sku.into(), settings });
        }
        assert!(state.data().kits.components("SET").is_some());
        let product = Product { listing: "1".into(), sku: Some("SET".into()) };
        let sugar = Product { listing: "2".into(), sku: Some("SUGAR".into()) };
        let kit = Kit { product: product.clone(), parts: Ok([(sugar, 2.5)].into()) };
        let exact = Some(("SET".into(), Ok(vec![("SUGAR".into(), Amount::ERP_STEP * 250)])));
        assert_eq!(change_of(state.data(), "erp", &kit), exact);
        let kit = Kit { product, parts: Err("its bill makes no unit".into()) };
        assert!(matches!(change_of(state.data(), "erp", &kit), Some((_, Err(_)))));
    }
}
