//! Reads keepalived.conf into a validated [`Model`](vrrpd_model::config::Model) and a list of problems. The crate also has the
//! formatter and the lints.
//!
//! The stages are `source` (the preprocessor), `tree` (the parser), `keyword` (which fills the types in `draft`) and `validate`
//! (validation). Apart from reading the configuration files, they access the host only through [`Host`](vrrpd_host::Host).

#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

#[cfg(test)]
mod authentication_tests;
#[cfg(test)]
mod block_tests;
mod consequence;
mod context;
mod diagnostic;
mod digest;
mod draft;
#[cfg(test)]
mod encoding_tests;
mod excerpt;
#[cfg(test)]
mod fence_tests;
#[cfg(test)]
mod firewall_tests;
#[cfg(test)]
mod format_tests;
#[cfg(test)]
mod hostile_tests;
mod impact;
mod incremental;
#[cfg(test)]
mod incremental_tests;
mod invalid_probe;
#[doc(hidden)]
pub mod invariants;
mod keyword;
#[cfg(test)]
mod limit_tests;
pub mod lint;
#[cfg(test)]
mod model_tests;
mod obsolete;
mod omitted_scripts;
mod outline;
mod problem;
mod problem_code;
mod problem_kind;
#[cfg(test)]
mod process_tests;
mod read;
mod reading;
#[cfg(test)]
mod reference_tests;
#[cfg(test)]
mod repeated_tests;
mod request;
#[cfg(test)]
mod routing_tests;
mod secrets;
mod setting;
mod source;
#[cfg(test)]
mod takeover_tests;
#[cfg(test)]
mod tests;
mod text;
mod tree;
mod validate;
#[cfg(test)]
mod vanished_tests;
mod variable_hint;

pub use self::consequence::{Class, Consequence};
pub use self::diagnostic::ConfigDiagnostic;
pub use self::digest::digest;
pub use self::excerpt::Excerpt;
pub use self::incremental::{BaseModel, Fingerprint, ModelUpdate, Origin, ServerUpdate};
pub use self::invalid_probe::InvalidProbe;
#[doc(hidden)]
pub use self::keyword::ScriptKind;
pub use self::keyword::{Listed, Status, keywords};
pub use self::outline::Outline;
pub use self::problem::{Problem, Related, Severity};
pub use self::problem_kind::ProblemKind;
#[expect(deprecated, reason = "part of the stable API")]
pub use self::read::read_again;
pub use self::read::{read, read_offline, read_update};
pub use self::reading::{Reading, ReloadRefusal, StartRefusal};
pub use self::request::{Level, Request};
pub use self::setting::Setting;
pub use self::source::{
    FileSource, Sources, TooManyIds, Unreadable, config_ids, decode_password, format, read_file,
};
