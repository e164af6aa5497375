//! The etcd client process of one `vrrp_takeover` block. It runs without privileges and exits with the VRRP
//! process.
//!
//! It executes the VRRP process's queries one at a time, and returns etcd's responses and the data that the
//! next client process needs. It makes no decisions based on a response.

pub(crate) mod cache;
mod client;
mod resolver;
mod secrets;
mod transport;
mod version;
mod worker;

pub(crate) use secrets::time_until_tried;
pub(super) use transport::parse_response;
pub use version::read_versions;
pub(crate) use worker::run;
