//! Names that differ only in Unicode normalisation are one name, such as `é` as one character or as two.
//!
//! The first spelling is stored, and the others stand for it. So a channel or a script always gets back the name that it wrote.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use records::changes::actions::ActionRequest;
use records::changes::settings::{ChannelSetting, Setting};
use records::changes::{ChangeRows, ChangeStep};
use records::channel::Channel;
use types::channel::Definition;
use types::erp::ErpFact;
use types::policy::Policy;

use crate::Data;
use crate::command::{ApiRequest, Command, Fact, Segment};
use crate::engine::Engine;
use crate::names::composed;

impl Data {
    /// The stored spelling of a location.
    #[must_use]
    pub fn location_named<'a>(&'a self, name: &'a str) -> &'a str {
        self.names.locations.find(name).unwrap_or(name)
    }

    /// Gives selected SKUs their stored names. A future SKU gets composed accents, which match each spelling.
    fn respell_selection(&self, policy: &mut Policy) {
        let selected = policy.skus.iter().map(|text| {
            let sku = self.sku_named(text);
            if self.stock.get(sku).is_some() {
                String::from(sku)
            } else {
                composed(sku).into_owned()
            }
        });
        policy.skus = Arc::new(selected.collect());
    }

    /// Gives the locations of a channel their stored spelling.
    pub(crate) fn respell_channel(&self, definition: &mut Definition) {
        for location in locations_of(definition) {
            *location = self.location_named(location).into();
        }
    }

    /// The same for the locations in facts, which come from the config of an ERP or from a payload.
    pub(crate) fn respell_segment<T>(&self, segment: &mut Segment<T>) {
        if self.names.locations.0.is_empty() {
            return;
        }
        let mut respell = self.names.locations.respeller();
        for fact in segment.deliveries.iter_mut().flat_map(|delivery| &mut delivery.facts) {
            match fact {
                Fact::Moved(moved) => {
                    moved.location.iter_mut().chain(&mut moved.to_location).for_each(&mut respell);
                }
                Fact::Erp(ErpFact::Rounded { location, .. }) => respell(location),
                Fact::Erp(ErpFact::OnHand { rows, .. }) => {
                    rows.iter_mut().map(|row| &mut row.location).for_each(&mut respell);
                }
                Fact::Image { traits: Some(traits), .. }
                | Fact::Erp(ErpFact::Copy { traits, .. }) => {
                    let Some(erp) = &mut traits.erp else { continue };
                    let moves = erp.moves.iter_mut().map(|order_move| &mut order_move.location);
                    let lines = erp.locations.iter_mut().flat_map(|location| {
                        location.units.iter_mut().map(|(at, _)| at).chain([&mut location.location])
                    });
                    lines.chain(moves).for_each(&mut respell);
                }
                _ => {}
            }
        }
    }
}

fn locations_of(definition: &mut Definition) -> impl Iterator<Item = &mut String> {
    definition.sells_from.iter_mut().chain([&mut definition.location])
}

impl Engine {
    /// Gives the SKUs and locations in a command their stored spelling.
    pub(crate) fn respell(&self, command: &mut Command) {
        let (mut sku, location) =
            (self.data.names.skus.respeller(), self.data.names.locations.respeller());
        command.for_each_sku(&mut sku);
        match command {
            Command::PutPolicies { policies, .. }
            | Command::Change {
                step: ChangeStep::Piece { rows: ChangeRows::Policies { policies, .. }, .. },
                ..
            } => {
                for policy in policies {
                    sku(&mut policy.sku);
                    self.data.respell_selection(policy);
                }
            }
            Command::Seed { channels, policies, locations } => {
                for policy in policies {
                    self.data.respell_selection(policy);
                }
                locations
                    .iter_mut()
                    .chain(channels.values_mut().flat_map(locations_of))
                    .for_each(location);
            }
            Command::PutLocations(locations) => locations.iter_mut().for_each(location),
            Command::PutPlaces { places, sums, .. } => {
                places.values_mut().flatten().chain(sums.values_mut().flatten()).for_each(location);
            }
            Command::Request {
                request:
                    ApiRequest::Movements(request)
                    | ApiRequest::Action(_, ActionRequest::Movements(request)),
                ..
            } => {
                let movements = request.movements.iter_mut();
                movements
                    .flat_map(|request| {
                        request.to_location.iter_mut().chain([&mut request.location])
                    })
                    .for_each(location);
            }
            Command::Request {
                request: ApiRequest::Action(_, ActionRequest::Set(_, set)), ..
            } => match &mut **set {
                Setting::Locations(locations) => locations.iter_mut().for_each(location),
                Setting::Channel(_, ChannelSetting::Places { places, sums }) => {
                    let summed = sums.values_mut().flatten();
                    places.values_mut().flatten().chain(summed).for_each(location);
                }
                _ => {}
            },
            Command::Request { request: ApiRequest::Hold(request), .. } => {
                request
                    .lines
                    .iter_mut()
                    .filter_map(|line| line.location.as_mut())
                    .for_each(location);
            }
            _ => {}
        }
    }

    /// Indexes the name of a new SKU.
    pub(crate) fn record_new_sku(&mut self, sku: &str) {
        self.catalogue.add_sku(sku);
        self.data.names_mut().skus.add(sku);
    }

    /// Stores the spelling of a location that has a level.
    pub(crate) fn record_location(&mut self, location: &str) {
        self.data.names_mut().locations.add(location);
    }

    /// Stores the spelling of the locations that the settings name.
    pub(crate) fn record_set_locations(&mut self) {
        let of_channels = self.data.channels.values().flat_map(Channel::locations);
        let locations: Vec<String> =
            self.data.locations.iter().chain(of_channels).cloned().collect();
        for location in &locations {
            self.data.names_mut().locations.add(location);
        }
    }
}
