//! TLS for health checks, probes and etcd, on the openssl crate.

mod chain;
mod context;
mod error;
mod files;
mod inspection;
mod pem;
mod session;
mod vendored;
mod verification;

pub(super) use self::context::TlsContext;
pub use self::error::TlsError;
pub use self::files::TlsFiles;
pub(super) use self::inspection::Inspection;
pub(super) use self::session::{Progress, TlsSession};
pub(super) use self::verification::Verification;

#[cfg(test)]
mod tests;
