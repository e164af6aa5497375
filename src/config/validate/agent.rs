//! Checks the program of a resource agent or fence agent.

use std::path::Path;

use vrrpd_model::text::nearest;

use crate::context::Context;

/// Checks that root can safely run the program of a resource or fence agent. The error is a description and,
/// if the directory has a file with a similar name, a suggestion formatted by `named`.
pub(super) fn check_program(
    program: &Path,
    context: &Context<'_>,
    named: impl FnOnce(&str) -> String,
) -> Result<(), (String, Option<String>)> {
    let path = program.to_string_lossy();
    let result = context.host.program(&path, true);
    let result = result.and_then(|()| context.host.may_run(Some(("root", None)), &path, true));
    result.map_err(|why| {
        let files = program.parent().map(|directory| context.host.names_in(directory)).unwrap_or_default();
        let file = program.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        let near = nearest(file, files.iter().map(String::as_str)).filter(|near| *near != file);
        (format!("has an agent that cannot run: `{path}` {why}"), near.map(named))
    })
}
