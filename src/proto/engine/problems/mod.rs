//! Derives the health problems of the VRRP process from the engine's state.

mod blocked_vips;
mod default_routes;
mod mismatch;
mod page;
mod services;
mod stray_vips;
mod tracked;
mod unicast;

pub use blocked_vips::blocked_vips;
pub use default_routes::{DefaultRoute, DefaultRouteMemory};
pub(super) use page::ProblemView;
pub use stray_vips::stray_vips;
