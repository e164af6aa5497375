//! Converts vrrpd's Markdown documentation to HTML and to manual pages. `tests/offline/docs` tests this crate.

pub mod html;
mod install;
pub mod man;
mod man_name;
mod page;

pub use install::install;
pub use page::{Link, Page, plain_text};
