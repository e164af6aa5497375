//! What is right by itself and yet will not fail over, or will fight: habits that cost a site its address.
//!
//! In: a checked Model, or those of the nodes of a cluster. Out: [`Finding`]s, each of a [`Lint`] that explains itself.
//! Never here: what a daemon accepts (see `config`), files, places in them.

mod catalog;
mod checks;
mod cluster;
mod instances;
mod reading;
mod servers;
mod sessions;
mod subnets;
mod takeovers;
#[cfg(test)]
mod tests;

pub use catalog::{ALL, Lint};
pub use cluster::{Member, judge};
pub use reading::READING;
pub use servers::name as name_of_service;
use vrrpd_model::config::Model;

/// Something that a lint has found, and the keyword that is to be looked at.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// [`Lint::code`].
    pub code: &'static str,
    /// Keyword of the block.
    pub block: &'static str,
    /// Its name, as the file has it.
    pub name: String,
    /// The keyword in it; the block itself where it has none of that name.
    pub keyword: &'static str,
    /// One sentence.
    pub text: String,
}

/// What this code means, of a lint or of what the reader finds.
pub fn find(code: &str) -> Option<&'static Lint> {
    ALL.iter().chain(READING).find(|lint| lint.code == code)
}

/// Everything that is to be said of a configuration, block by block.
pub fn lint(model: &Model) -> Vec<Finding> {
    let mut found = Vec::new();
    checks::lint(model, &mut found);
    instances::lint(model, &mut found);
    servers::lint(model, &mut found);
    sessions::lint(model, &mut found);
    subnets::lint(model, &mut found);
    takeovers::lint(model, &mut found);
    found
}
