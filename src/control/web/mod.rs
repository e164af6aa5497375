//! The read-only status page for browsers: instances, services, health checks, virtual servers and recent state changes.
//!
//! The page is a single HTML document that loads no other resources. All dynamic text is escaped.

mod document;
mod html;
mod sections;

pub(crate) use document::{CONTENT_TYPE, SECURITY_HEADERS, document};
