//! keepalived.conf: text to a checked [`Model`], or to problems with their places.
//!
//! In: files, an id for `@` conditions. Out: a [`Model`] and every problem found, in file order.
//! Never here: sockets, looks at the host but through [`Host`], state.

#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

#[cfg(test)]
mod authentication_tests;
#[cfg(test)]
mod block_tests;
mod complete;
mod consequence;
mod context;
mod draft;
mod excerpt;
mod fault;
mod fault_code;
#[cfg(test)]
mod fence_tests;
#[cfg(test)]
mod firewall_tests;
#[cfg(test)]
mod format_tests;
#[cfg(test)]
mod hostile_tests;
#[cfg(any(test, fuzzing))]
pub mod invariants;
mod keepalived_words;
mod keyword;
pub mod lint;
#[cfg(test)]
mod model_tests;
#[cfg(test)]
mod naming_tests;
mod outline;
mod permitted;
mod problem;
#[cfg(test)]
mod process_tests;
#[cfg(test)]
mod repeated_tests;
mod request;
#[cfg(test)]
mod routing_tests;
#[cfg(test)]
mod saved_tests;
mod source;
#[cfg(test)]
mod takeover_tests;
#[cfg(test)]
mod tests;
mod text;
mod tree;
mod unchanged;
#[cfg(test)]
mod unchanged_tests;
#[cfg(test)]
mod vanished_tests;
mod verdict;
#[cfg(test)]
mod whole_tests;

use std::path::Path;

use rustc_hash::FxHashMap;
use vrrpd_host::{Host, Offline, ThisHost};
use vrrpd_model::config::Model;
use vrrpd_model::units::IfName;

pub use self::consequence::{Class, Consequence};
use self::context::{Context, Defined};
pub use self::excerpt::Excerpt;
pub use self::fault::Fault;
pub use self::keyword::{Listed, Status, keywords};
pub use self::outline::Outline;
use self::problem::Problems;
pub use self::problem::{Problem, Related, Severity};
pub use self::request::{Level, Request};
use self::source::{Disk, Files};
pub use self::source::{decode_password, format, read_file};
use self::tree::Tree;
use self::unchanged::Before;
pub use self::unchanged::{Fingerprint, Origin};
pub use self::verdict::{Reading, ReloadRefusal, StartRefusal};

/// Reads a configuration; all problems of all files are found in one run.
pub fn read(request: &Request<'_>) -> Reading {
    read_again(request, &[])
}

/// The same when it was read before; `before` says by what its virtual servers are known, each at its place. Those that
/// are still the same are not read again: the answer says which.
pub fn read_again(request: &Request<'_>, before: &[Option<Fingerprint>]) -> Reading {
    read_for_daemon(request, before, &[])
}

/// Like [`read_again`], but an interface in `known_interfaces` that no longer exists is a warning rather than an error.
pub fn read_for_daemon(
    request: &Request<'_>,
    before: &[Option<Fingerprint>],
    known_interfaces: &[IfName],
) -> Reading {
    match request.level {
        Level::Offline => read_from(&Disk, request, &Offline, before),
        Level::Host => read_from(&Disk, request, &ThisHost::with_known_links(known_interfaces), before),
    }
}

fn read_from(
    files: &dyn Files,
    request: &Request<'_>,
    host: &dyn Host,
    before: &[Option<Fingerprint>],
) -> Reading {
    let (reading, is_enough) = read_changes(files, request, host, Before::new(before));
    if is_enough { reading } else { read_changes(files, request, host, Before::default()).0 }
}

/// Reads what is not as it was; answers whether that is enough.
fn read_changes(
    files: &dyn Files,
    request: &Request<'_>,
    host: &dyn Host,
    before: Before<'_>,
) -> (Reading, bool) {
    let mut problems = Problems::default();
    let mut lines = source::read(request, files, before, &mut problems);
    if problems.read_in_part() {
        return (Reading::in_part(problems.into_problems(&lines)), true);
    }
    let elsewhere = request.namespace.filter(|namespace| !host.enter(namespace));
    if let Some(name) = elsewhere {
        let place = lines.whole_file(request.file);
        problems.add(place, Fault::NoNamespace { name: name.to_owned() });
    }
    let mut context = Context {
        lines: &lines,
        problems: &mut problems,
        host,
        home: keyword::home,
        config_id: request.config_id,
        vrrp_only: request.vrrp_only,
        dynamic_interfaces: false,
        // The first one that is named counts.
        elsewhere: elsewhere.is_some(),
        interface_missing: false,
        scripts: FxHashMap::default(),
        defined: Defined::in_directory(request.file.parent().unwrap_or(Path::new(""))),
    };
    let mut tree = Tree::new(&lines, keyword::shapes());
    let mut draft = keyword::apply(&mut tree, lines.last_global_defs(), &mut context);
    let is_lost = tree.is_lost();
    context.problems.absorb(tree.into_problems());
    let every_fault_ends = draft.global.every_fault_ends;
    if context.problems.read_in_part() {
        return (Reading::in_part(problems.into_problems(&lines)), true);
    }
    permitted::judge(&mut draft, &mut context);
    let has_ssl = draft.ssl.is_some();
    let model: Model = complete::complete(draft, &mut context);
    let elsewhere = context.elsewhere;
    let origins = unchanged::origins(&lines, context.defined.virtual_servers, &model, &problems);
    let wants_copy = model.global.reload.copies.is_some();
    let copy = wants_copy.then(|| lines.copy());
    let mut reading = Reading::new(model, problems.into_problems(&lines), every_fault_ends, elsewhere);
    (reading.copy, reading.origins) = (copy, origins);
    // What was left out may be what `SSL` is for.
    let is_enough = lines.unchanged().is_empty() || !(is_lost || wants_copy || has_ssl);
    (reading, is_enough)
}
