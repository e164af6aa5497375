//! Reads keepalived.conf into a validated [`Model`](vrrpd_model::config::Model) and a list of problems. The crate also has the
//! formatter and the lints.
//!
//! The stages are `source` (the preprocessor), `tree` (the parser), `keyword` (which fills the types in `draft`) and `validate`
//! (validation). Apart from reading the configuration files, they access the host only through [`Host`](vrrpd_host::Host).

#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

mod consequence;
mod context;
mod diagnostic;
mod digest;
mod disclosure;
mod draft;
mod enforcement;
mod excerpt;
mod incremental;
mod invalid_probe;
#[doc(hidden)]
pub mod invariants;
mod keyword;
pub mod lint;
mod obsolete;
mod omitted_scripts;
mod outline;
mod problem;
mod problem_code;
mod problem_kind;
mod problems;
mod read;
mod reading;
mod request;
mod secrets;
mod setting;
mod source;
#[cfg(test)]
mod tests;
mod text;
mod tree;
mod validate;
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
pub use self::read::{read, read_offline, read_text, read_update};
pub use self::reading::{Reading, ReloadRefusal, StartRefusal};
pub use self::request::{Level, Request};
pub use self::setting::Setting;
pub use self::source::{
    FileSource, SkipReason, Sources, TooManyIds, Unreadable, config_ids, decode_password, format, read_file,
};
