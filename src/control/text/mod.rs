//! Formats API replies as text for terminals and monitoring plugins. All untrusted text is escaped with `visible`.

mod admin;
mod changes;
mod check;
mod drain;
pub(crate) mod format;
pub(crate) mod instances;
pub(crate) mod monitors;
pub(crate) mod nodes;
pub(crate) mod outages;
pub(crate) mod problems;
pub(crate) mod services;
pub(crate) mod state_tones;
mod status;
mod style;
mod table;
#[cfg(test)]
mod tests;
mod vips;
pub(crate) mod virtual_servers;
mod watch;
mod why;

pub use check::{check, plugin_text};
pub use drain::describe_drain;
pub use format::count;
pub use nodes::nodes;
pub use status::{selection, table};
pub use style::Style;
pub(crate) use style::Tone;
pub use watch::Watch;
pub use why::explanation;
