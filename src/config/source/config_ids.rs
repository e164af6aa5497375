//! Finds the nodes that a configuration names in its `@ID` conditions.

use super::FileSource;
use super::limits::MAX_CONFIG_IDS;
use crate::incremental::KnownBlocks;
use crate::problems::Problems;
use crate::request::Request;

/// A configuration names more nodes than are checked in one run.
#[derive(Debug, thiserror::Error)]
#[error("the `@ID` conditions name more nodes than the limit of {MAX_CONFIG_IDS}")]
pub struct TooManyIds;

/// Returns the sorted IDs in the `@ID` and `@^ID` conditions of a configuration and its includes, except for `vrrpd`.
///
/// # Errors
/// The number of IDs exceeds the limit.
pub fn config_ids(request: &Request<'_>, source: &FileSource) -> Result<Vec<String>, TooManyIds> {
    let mut found: Vec<String> = Vec::new();
    // Each node may include other files, with further conditions.
    let mut pending = vec![request.config_id.to_owned()];
    while let Some(config_id) = pending.pop() {
        let has_explicit_id = request.has_explicit_id || found.contains(&config_id);
        let request = Request { config_id: &config_id, has_explicit_id, ..*request };
        let lines = super::read(&request, source, KnownBlocks::default(), &mut Problems::default());
        for id in lines.config_ids() {
            if !found.contains(id) {
                found.push(id.clone());
                pending.push(id.clone());
            }
        }
        if found.len() > MAX_CONFIG_IDS {
            return Err(TooManyIds);
        }
    }
    found.sort_unstable();
    Ok(found)
}
