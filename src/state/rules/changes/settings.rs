//! Reads, writes and restores the settings of actions.
//!
//! An undo writes the earlier value by its usual rule, unless the setting was changed again. Such a
//! row does not wait: an unrelated undo could otherwise end a later pause.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use records::changes::settings::{ChangedSetting, ChannelSetting, Setting};

use crate::channel::Definition;
use crate::command::SkuSettings;
use crate::engine::{Engine, Work};
use crate::links::catalogue::{CatalogueRequest, LinkMode};
use crate::locations::LocationKind;
use crate::{Millis, Reply};

impl Engine {
    /// The current value of a setting; `None` if its channel or listing is gone.
    pub(super) fn current_setting(&self, setting: &Setting) -> Option<Setting> {
        Some(match setting {
            Setting::Channel(name, setting) => {
                Setting::Channel(name.clone(), self.current_channel_setting(name, setting)?)
            }
            Setting::Locations(_) => Setting::Locations(self.data.locations.clone()),
            Setting::LocationKind(location, _) => {
                let location = self.data.location_named(location);
                let kind = self.data.location_kinds.stated.get(location).copied();
                Setting::LocationKind(location.into(), kind)
            }
            Setting::BackorderLimit(sku, _) => {
                let stock = self.data.stock.get(sku.as_str());
                let units = stock.map_or(0, |stock| stock.margins.get().backorder);
                Setting::BackorderLimit(sku.clone(), units)
            }
            Setting::Quota(sku, _) => {
                let size = self.data.escrow.skus.get(sku.as_str()).map(|quotas| quotas.size);
                Setting::Quota(sku.clone(), size.unwrap_or_default())
            }
        })
    }

    fn current_channel_setting(
        &self,
        name: &str,
        setting: &ChannelSetting,
    ) -> Option<ChannelSetting> {
        let channel = self.data.channels.get(name).filter(|channel| channel.leaving.is_none())?;
        let catalogue = self.data.catalogues.channels.get(name);
        Some(match setting {
            ChannelSetting::Definition(_) => {
                ChannelSetting::Definition(Box::new(channel.definition.clone()))
            }
            ChannelSetting::Pause(_) => {
                let by_person = channel.paused.as_ref().filter(|paused| paused.until.is_none());
                ChannelSetting::Pause(by_person.map(|paused| paused.reason.clone()))
            }
            ChannelSetting::Open | ChannelSetting::Closed { .. } => match channel.closed {
                Some(closure) => ChannelSetting::Closed { until: closure.until },
                None => ChannelSetting::Open,
            },
            ChannelSetting::Places { places, .. } => {
                // A place without a location counts as closed, so an undo takes its listings to 0.
                let (mut places, mut sums) = (places.clone(), channel.places.sums.clone());
                for (place, location) in &mut places {
                    *location =
                        channel.places.locations.get(place).filter(|at| !at.is_empty()).cloned();
                }
                sums.retain(|place, _| places.contains_key(place));
                ChannelSetting::Places { places, sums }
            }
            ChannelSetting::Linking(_) => ChannelSetting::Linking(
                catalogue.map(|catalogue| catalogue.mode).unwrap_or_default(),
            ),
            ChannelSetting::Backorders { ids, .. } => {
                let intended = match ids.first() {
                    Some(id) => self.stock_keeper(name, id)?.backorders_intended,
                    None => catalogue.and_then(|catalogue| catalogue.backorders_intended),
                };
                ChannelSetting::Backorders { ids: ids.clone(), intended }
            }
            ChannelSetting::Unlinked { id, .. } => self.unlinked_setting(name, id)?,
        })
    }

    /// The state of a catalogue entry, unless it has a SKU.
    pub(super) fn unlinked_setting(&self, channel: &str, id: &str) -> Option<ChannelSetting> {
        let entry = self.entry_named(channel, id)?;
        if self.data.names.firm(channel, &entry.item.spec.id).is_some() {
            return None;
        }
        Some(ChannelSetting::Unlinked {
            id: entry.item.spec.id,
            link: entry.link,
            is_undone: entry.is_undone,
        })
    }

    /// The settings that no longer have these values.
    pub(super) fn changed_settings(&self, earlier: Vec<Setting>) -> Vec<ChangedSetting> {
        let changed = earlier.into_iter().filter_map(|before| {
            let after = self.current_setting(&before)?;
            (before != after).then_some(ChangedSetting { before, after, stopped_since: None })
        });
        changed.collect()
    }

    pub(super) fn write_setting(
        &mut self,
        work: &mut Work,
        setting: Setting,
    ) -> Result<(), String> {
        let reply = match setting {
            Setting::Channel(name, setting) => self.write_channel_setting(work, &name, setting),
            Setting::Locations(locations) => self.put_locations(locations),
            Setting::LocationKind(location, kind) => self.put_location_kind(work, &location, kind),
            Setting::BackorderLimit(sku, units) => self.map(
                work,
                &sku,
                SkuSettings { backorder: Some(units), ..SkuSettings::default() },
            ),
            Setting::Quota(sku, size) => {
                self.map(work, &sku, SkuSettings { escrow: Some(size), ..SkuSettings::default() })
            }
        };
        match reply {
            Reply::Rejected(reason) => Err(reason),
            _ => Ok(()),
        }
    }

    fn write_channel_setting(
        &mut self,
        work: &mut Work,
        name: &str,
        setting: ChannelSetting,
    ) -> Reply {
        match setting {
            ChannelSetting::Definition(definition) => self.put_channel(work, name, *definition),
            ChannelSetting::Pause(Some(reason)) => self.pause(work.stamp.now, name, reason, None),
            ChannelSetting::Pause(None) => self.resume(name, false),
            ChannelSetting::Open => self.open_channel(work, name),
            ChannelSetting::Closed { until } => self.close_channel(work, name, until),
            ChannelSetting::Places { places, sums } => self.put_places(work, name, places, sums),
            ChannelSetting::Linking(mode) => {
                self.catalogue_request(work, name, CatalogueRequest::Mode(mode))
            }
            ChannelSetting::Backorders { ids, intended } => {
                self.catalogue_request(work, name, CatalogueRequest::Backorders { ids, intended })
            }
            ChannelSetting::Unlinked { id, link, is_undone } => {
                self.restore_unlinked(name, &id, link, is_undone);
                Reply::Done
            }
        }
    }

    /// The start of the channel's current pause or closure, if the setting is one.
    pub(super) fn stopped_since(&self, setting: &Setting) -> Option<Millis> {
        let Setting::Channel(name, value) = setting else { return None };
        let channel = self.data.channels.get(name)?;
        match value {
            ChannelSetting::Pause(Some(_)) => channel.paused.as_ref().map(|paused| paused.since),
            ChannelSetting::Closed { .. } => channel.closed.map(|closure| closure.since),
            _ => None,
        }
    }

    /// Gives a restored pause or closure its first start, so that its own change can still end it.
    fn backdate_stop(&mut self, setting: &Setting, since: Millis) {
        let Setting::Channel(name, value) = setting else { return };
        let Some(channel) = self.data.channel_mut(name) else { return };
        match (value, &mut channel.paused, &mut channel.closed) {
            (ChannelSetting::Pause(_), Some(paused), _) => paused.since = since,
            (ChannelSetting::Closed { .. }, _, Some(closure)) => closure.since = since,
            _ => {}
        }
    }

    pub(super) fn undo_setting(
        &mut self,
        work: &mut Work,
        change: u64,
        setting: &ChangedSetting,
    ) -> Result<(), String> {
        let made_at = self.data.changes.by_id.get(&change).map_or(0, |made| made.touched);
        if let Setting::Channel(name, _) = &setting.after
            && self.data.channels.get(name).is_none_or(|channel| channel.since > made_at)
        {
            return Err(format!("the channel {name:?} was removed"));
        }
        // A later pause or closure can have the same value.
        let is_renewed = self.stopped_since(&setting.after).is_some_and(|since| since > made_at);
        match self.current_setting(&setting.after) {
            Some(value) if value == setting.after && !is_renewed => {
                self.write_setting(work, setting.before.clone())?;
                if let Some(since) = setting.stopped_since {
                    self.backdate_stop(&setting.before, since);
                }
                Ok(())
            }
            Some(value) if value == setting.before => Ok(()),
            _ => Err(format!("{}: it was changed since", subject(&setting.after))),
        }
    }
}

/// The name of the listing, channel, location or SKU that has a setting.
fn subject(setting: &Setting) -> String {
    match setting {
        Setting::Channel(name, ChannelSetting::Unlinked { id, .. }) => format!("{id} in {name}"),
        Setting::Channel(name, ChannelSetting::Backorders { ids, .. }) if !ids.is_empty() => {
            format!("{} in {name}", ids.join(", "))
        }
        Setting::Channel(name, _)
        | Setting::LocationKind(name, _)
        | Setting::BackorderLimit(name, _)
        | Setting::Quota(name, _) => name.clone(),
        Setting::Locations(_) => "locations".into(),
    }
}

/// The summary of a changed setting.
pub(super) fn summary(ChangedSetting { before, after, .. }: &ChangedSetting) -> String {
    let value = match (before, after) {
        (
            Setting::Channel(_, ChannelSetting::Definition(old)),
            Setting::Channel(_, ChannelSetting::Definition(new)),
        ) => changed_fields(old, new),
        (_, Setting::Channel(_, setting)) => channel_value(setting).into(),
        (_, Setting::Locations(locations)) => locations.join(", "),
        (_, Setting::LocationKind(_, kind)) => String::from(match kind {
            Some(LocationKind::Own) => "own stock",
            Some(LocationKind::Supplier) => "a supplier's stock",
            Some(LocationKind::NotForSale) => "not for sale",
            Some(LocationKind::Managed) | None => "automatic",
        }),
        (_, Setting::BackorderLimit(..)) => "backorder limit".into(),
        (_, Setting::Quota(..)) => "quotas".into(),
    };
    format!("{}: {value}", subject(after))
}

fn channel_value(setting: &ChannelSetting) -> &'static str {
    match setting {
        ChannelSetting::Definition(_) => "settings",
        ChannelSetting::Pause(Some(_)) => "not updated",
        ChannelSetting::Pause(None) => "updated again",
        ChannelSetting::Open => "sells again",
        ChannelSetting::Closed { .. } => "shows 0",
        ChannelSetting::Places { .. } => "locations",
        ChannelSetting::Linking(LinkMode::Manual) => "listings are linked manually",
        ChannelSetting::Linking(LinkMode::Match) => "listings link to existing products",
        ChannelSetting::Linking(LinkMode::Create) => "listings create their products",
        ChannelSetting::Backorders { intended: Some(true), .. } => "backorders are intended",
        ChannelSetting::Backorders { intended: Some(false), .. } => "backorders are not intended",
        ChannelSetting::Backorders { intended: None, .. } => "backorders are undecided",
        ChannelSetting::Unlinked { .. } => "ignored",
    }
}

fn changed_fields(old: &Definition, new: &Definition) -> String {
    let limits = |of: &Definition| (of.rate_milli, of.burst, of.per_day);
    let fields = [
        (old.sells_from != new.sells_from).then_some("locations"),
        (old.edits != new.edits).then_some("handling of edits"),
        (old.pushes != new.pushes || old.shadow != new.shadow).then_some("updates"),
        (old.fetches != new.fetches).then_some("fetching of orders"),
        (limits(old) != limits(new)).then_some("rate limits"),
        (old.home != new.home).then_some("home server"),
    ];
    let named = fields.into_iter().flatten().collect::<Vec<_>>().join(", ");
    if named.is_empty() { "settings".into() } else { named }
}
