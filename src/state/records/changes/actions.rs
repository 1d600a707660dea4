//! Actions: API requests that are kept as one change, because they were sent under one key.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::Key;
use crate::changes::settings::Setting;
use crate::changes::undo::Moved;
use crate::changes::{Change, ChangeKind, Changes};
use crate::command::{ApiRequest, CloseOrder, Movements, SkuSettings};
use crate::order::OrderId;
use crate::skus::SkuMerge;
use crate::stock::returns::ReturnedGoods;

/// A request that can be part of an action.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ActionRequest {
    Movements(Movements),
    EditSku(String, Box<SkuSettings>),
    MergeSku(SkuMerge),
    Return(OrderId, ReturnedGoods),
    CloseOrder(CloseOrder),
    Unlink {
        channel: String,
        ids: Vec<String>,
        abandon: bool,
    },
    Set(ActionName, Box<Setting>),
    /// Lists an action that other commands have carried out.
    Note(ChangeKind, ActionName, Permanence),
}

/// The reason why an action has no undo.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Permanence {
    /// Earlier secrets are not kept.
    Credentials,
    /// An undo must not give anybody access.
    People,
    /// The removed data is not kept.
    Removed,
    /// Merged stock and orders cannot be told apart.
    Merged,
    /// Reports of a closed order are merged with its outcome.
    OrderClosed,
    /// It started work, and replaced no value.
    Performed,
    /// Its opposite is an action with checks of its own.
    Manual,
}

impl ApiRequest {
    /// Makes the request part of the action with this key, if it can be one.
    #[must_use]
    pub fn in_action(self, key: Key) -> Self {
        let request = match self {
            Self::Movements(movements) => ActionRequest::Movements(movements),
            Self::MergeSku(merge) => ActionRequest::MergeSku(merge),
            Self::Return(order, goods) => ActionRequest::Return(order, goods),
            Self::CloseOrder(closing) => ActionRequest::CloseOrder(closing),
            other => return other,
        };
        Self::Action(key, request)
    }
}

/// The two parts of an action's name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ActionName {
    /// For example, `Counted`.
    pub verb: String,
    /// For example, a SKU.
    pub object: String,
}

impl ActionName {
    /// The whole name. The object may be empty.
    #[must_use]
    pub fn text(&self) -> String {
        alloc::format!("{} {}", self.verb, self.object).trim_end().into()
    }
}

/// A return that an action has taken.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TakenReturn {
    pub order: OrderId,
    pub goods: ReturnedGoods,
    /// The movements that brought the goods back.
    pub movements: Vec<Moved>,
}

impl Changes {
    /// The newest change of the action with this key.
    #[must_use]
    pub fn of_action(&self, key: &Key) -> Option<(&u64, &Change)> {
        let mut changes = self.by_id.iter();
        changes.rfind(|(_, change)| change.header.action.is_some() && change.header.digest == *key)
    }
}
