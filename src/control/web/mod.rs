//! The read-only status page for browsers: the verdict and the problems, followed by everything that `vrrpd status` shows.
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

pub(crate) use document::{CONTENT_TYPE, SECURITY_HEADERS, document};
