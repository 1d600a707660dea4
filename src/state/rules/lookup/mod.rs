//! Read-only questions about the data that several areas ask. Nothing here writes.
//!
//! | module | looks up |
//! | --- | --- |
//! | `skus` | the status of a SKU, and its policy |
//! | `levels` | the units of a SKU at a location |
//! | `counts` | the counts of a level |
//! | `locations` | whether the levels of a location are too old |
//! | `channels` | the stage and the settings of a channel |
//! | `listings` | the listings of a SKU, and the locations that they sell from |
//! | `orders` | stored orders, and their open units |

mod channels;
mod counts;
mod levels;
mod listings;
mod locations;
mod orders;
mod skus;
