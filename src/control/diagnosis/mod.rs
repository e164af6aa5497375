//! Arranges verdicts, problems and findings by cause, for `status`, `why`, `nodes` and the status page.
//!
//! JSON, metrics and `status --check` list every code separately, and do not use this module. No text here is escaped.

mod builder;
mod relations;
mod root_cause;
#[cfg(test)]
mod tests;
mod vip_lines;

pub(crate) use builder::{Diagnosis, Evidence};
pub(crate) use relations::{is_conflict, is_local_failure};
pub(crate) use root_cause::RootCause;
pub(crate) use vip_lines::VipLine;
