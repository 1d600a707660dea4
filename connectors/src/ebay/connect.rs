//! Connects a channel of this kind.

use config::{CallLimits, ChannelConfig};

use crate::api::ApiError;
use crate::connect::{Examination, Examined, KindGuide, Subscribing, Subscriptions};

pub(crate) const GUIDE: KindGuide = KindGuide {
    steps: &[],
    keys: &[],
    rate: CallLimits { per_second: 2.0, burst: 40, per_day: 0 },
};

pub(crate) fn consent_page(
    _settings: &config::ChannelSettings,
    _state: &str,
) -> Result<String, String> {
    todo!()
}
pub(crate) async fn consented(
    _settings: &config::ChannelSettings,
    _state: &str,
    _result: &[u8],
) -> Result<config::ChannelSettings, String> {
    todo!()
}
pub(crate) async fn examine(_asked: Examined<'_>) -> Examination {
    Examination::default()
}

impl super::Ebay {
    pub(crate) async fn subscribe(
        &self,
        _channel: &ChannelConfig,
        _how: Subscribing,
    ) -> Result<Subscriptions, ApiError> {
        Ok(Subscriptions::default())
    }
}
