//! The entry points for reading a configuration. They run the preprocessor, the parser and validation in order.

use std::path::Path;

use rustc_hash::FxHashMap;
use vrrpd_host::{Host, Offline, ThisHost};
use vrrpd_model::units::IfName;

use crate::context::{Context, Defined};
use crate::digest::digest;
use crate::incremental::{Fingerprint, KnownBlocks, ModelUpdate, Origin, ServerUpdate};
use crate::problem::classify;
use crate::problem_kind::ProblemKind;
use crate::problems::Problems;
use crate::reading::Reading;
use crate::request::{Level, Request};
use crate::source::memory::Memory;
use crate::source::{Disk, FileSource, Files, RecordingDisk};
use crate::tree::Tree;
use crate::{keyword, source, validate};

/// Reads and validates a configuration. All problems of all files are found in one run.
pub fn read(request: &Request<'_>) -> Reading {
    match request.level {
        Level::Offline => read_from(&Disk, request, &Offline),
        Level::Host => read_from(&Disk, request, &ThisHost::default()),
    }
}

/// Reads and validates a configuration from `source`, without inspecting this host.
pub fn read_offline(request: &Request<'_>, source: &FileSource) -> Reading {
    read_from(source, request, &Offline)
}

/// Reads a configuration that the program has generated, without checking it against this host.
pub fn read_text(text: &str) -> Reading {
    read_from(&Memory::of(text.as_bytes()), &Request::offline(Path::new(Memory::MAIN)), &Offline)
}

/// Reads a configuration for a running daemon, skipping the virtual servers that have not changed.
///
/// `previous` has the fingerprint of each running virtual server, in file order. An interface in `known_interfaces` that no
/// longer exists is a warning rather than an error.
pub fn read_update(
    request: &Request<'_>,
    previous: &[Option<Fingerprint>],
    known_interfaces: &[IfName],
) -> Reading<ModelUpdate> {
    let disk = RecordingDisk::default();
    let mut reading = match request.level {
        Level::Offline => read_update_from(&disk, request, &Offline, previous),
        Level::Host => {
            read_update_from(&disk, request, &ThisHost::with_known_links(known_interfaces), previous)
        }
    };
    reading.sources = disk.into_sources();
    reading
}

/// Reads and validates a configuration like [`read`], using the given file source and host.
pub(crate) fn read_from(files: &dyn Files, request: &Request<'_>, host: &dyn Host) -> Reading {
    let mut origins = Vec::new();
    let mut reading = read_update_from(files, request, host, &[]).map(|update| {
        let mut servers = Vec::new();
        // Without previous fingerprints, no block has been skipped.
        for server in update.virtual_servers {
            if let ServerUpdate::Parsed(server, fingerprint) = server {
                servers.push(*server);
                origins.push(Origin::Read(fingerprint));
            }
        }
        update.base.with_servers(servers)
    });
    reading.origins = origins;
    reading
}

/// Reads a configuration incrementally like [`read_update`], using the given file source and host.
pub(crate) fn read_update_from(
    files: &dyn Files,
    request: &Request<'_>,
    host: &dyn Host,
    previous: &[Option<Fingerprint>],
) -> Reading<ModelUpdate> {
    let (reading, is_valid) = read_once(files, request, host, KnownBlocks::new(previous));
    if is_valid { reading } else { read_once(files, request, host, KnownBlocks::default()).0 }
}

/// Reads the configuration, skipping the unchanged `virtual_server` blocks in `known`. The returned `bool` is false if
/// a skipped block had to be parsed after all, so that a full read is required.
fn read_once(
    files: &dyn Files,
    request: &Request<'_>,
    host: &dyn Host,
    known: KnownBlocks<'_>,
) -> (Reading<ModelUpdate>, bool) {
    let mut problems = Problems::default();
    let mut lines = source::read(request, files, known, &mut problems);
    if problems.is_incomplete() {
        return (Reading::incomplete(problems, &lines), true);
    }
    let missing_namespace = request.namespace.filter(|namespace| !host.enter(namespace));
    if let Some(name) = missing_namespace {
        let position = lines.whole_file(request.file);
        problems.add(position, ProblemKind::NoNamespace { name: name.to_owned() });
    }
    let mut context = Context {
        lines: &lines,
        problems: &mut problems,
        host,
        block_of_keyword: keyword::block_of_keyword,
        config_id: request.config_id,
        vrrp_only: request.vrrp_only,
        dynamic_interfaces: false,
        namespace_unavailable: missing_namespace.is_some(),
        interface_missing: false,
        scripts: FxHashMap::default(),
        defined: Defined::in_directory(request.file.parent().unwrap_or(Path::new(""))),
    };
    let mut tree = Tree::new(&lines, keyword::shapes());
    let mut draft = keyword::apply(&mut tree, lines.last_global_defs(), &mut context);
    let needs_full_read = tree.needs_full_read();
    context.problems.absorb(tree.into_problems());
    let all_problems_fatal = draft.global.all_problems_fatal;
    if context.problems.is_incomplete() {
        return (Reading::incomplete(problems, &lines), true);
    }
    validate::check_script_permissions(&mut draft, &mut context);
    let has_block = draft.has_block;
    let has_ssl = draft.ssl.is_some();
    let update = validate::complete(draft, &mut context);
    let namespace_unavailable = context.namespace_unavailable;
    let wants_copy = update.base.global().reload.copies.is_some();
    let copy = wants_copy.then(|| lines.copy());
    let (problems, classifications) = classify(&problems, &lines);
    let mut reading = Reading::new(Some(update), problems, all_problems_fatal, namespace_unavailable);
    reading.classifications = classifications;
    reading.text_digest = digest(lines.file_texts());
    reading.has_block = has_block;
    reading.copy = copy;
    // The `SSL` files are checked only if an `SSL_GET` needs them, and that may be in a skipped block.
    let is_valid = lines.unchanged().is_empty() || !(needs_full_read || wants_copy || has_ssl);
    (reading, is_valid)
}
