//! Connects a channel of this kind.

use config::{CallLimits, ChannelConfig};

use crate::api::ApiError;
use crate::connect::{Examination, Examined, KindGuide, Subscribing, Subscriptions};

pub(crate) const GUIDE: KindGuide = KindGuide {
    steps: &[],
    keys: &[],
    rate: CallLimits { per_second: 2.0, burst: 40, per_day: 0 },
};

pub(crate) async fn examine(_asked: Examined<'_>) -> Examination {
    Examination::default()
}

impl super::orders::ShopifyOrders {
    pub(crate) async fn subscribe(
        &self,
        _channel: &ChannelConfig,
        _how: Subscribing,
    ) -> Result<Subscriptions, ApiError> {
        Ok(Subscriptions::default())
    }
}
