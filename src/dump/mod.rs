//! The dump files that keepalived writes on a signal, in keepalived's formats, so that existing monitoring tools can read them.
//!
//! Dumps never contain secrets. They are written on a separate thread, so the caller never waits for the disk.

mod bfd;
mod data;
mod global;
mod health_check;
mod instance;
mod interface;
mod ip_line;
mod json;
mod page;
mod paths;
mod request;
mod route;
mod scripts;
mod source;
mod stats;
#[cfg(test)]
mod tests;
mod tracked;
mod values;
mod virtual_server;
mod virtual_server_group;
mod writer;

pub use bfd::bfd_data;
pub use data::configuration;
pub use paths::DumpFile;
pub(crate) use paths::default_directory;
pub use request::Dump;
pub use source::DumpSource;
pub use writer::DumpWriter;
