//! The configuration as the inventory and the handover store it. Other versions read this JSON, so it is frozen.
//!
//! The values inside these types, such as routes and virtual servers, are those of the model. Their JSON is pinned by
//! `tests/fixtures/stored/handover-written.json`.

mod instance;
pub(super) mod model;
