//! The read-only status page for browsers: the verdicts, the problems and a timeline, followed by everything
//! that `vrrpd status` shows.
//!
//! The page is a single HTML document that loads no other resources. All dynamic text is escaped.

mod document;
mod health;
mod html;
mod instances;
mod monitors;
mod nodes;
mod servers;
mod table;
mod timeline;

pub(crate) use document::{CONTENT_TYPE, SECURITY_HEADERS, document};
