//! Validates the TLS and authentication settings of a `lease` block and the files that they name.

use std::path::Path;

use vrrpd_model::config::{StoreAccess, StoreUser};

use super::takeover_problem::report;
use crate::context::Context;
use crate::decode_password;
use crate::draft::{LeaseDraft, Located};
use crate::problem_kind::ProblemKind;

/// Builds the etcd access settings. Any error prevents the daemon from starting.
pub(super) fn complete(
    lease: &Located<String>,
    draft: &LeaseDraft,
    context: &mut Context<'_>,
) -> StoreAccess {
    let LeaseDraft { servers, hosts, encrypted, tls, user, password_file, .. } = draft;
    let is_encrypted = *encrypted > 0;
    let files = [
        ("ca_file", &tls.ca, "CERTIFICATE"),
        ("cert_file", &tls.certificate, "CERTIFICATE"),
        ("key_file", &tls.key, "PRIVATE KEY"),
    ];
    let mut wrong = |what: &str| report(lease, what, None, context);
    if is_encrypted && *encrypted < servers.len() + hosts.len() {
        wrong("has a `lease` that mixes https:// and http:// etcd endpoints");
    }
    let needless = files.iter().find(|(_, path, _)| path.is_some()).filter(|_| !is_encrypted);
    if let Some((keyword, ..)) = needless {
        wrong(&format!("has a `lease` with `{keyword}`, which requires https:// endpoints"));
    }
    let pairs = [
        (tls.certificate.is_some(), "cert_file", tls.key.is_some(), "key_file"),
        (user.is_some(), "user", password_file.is_some(), "password_file"),
    ];
    for (has_one, one, has_other, other) in pairs {
        let (there, missing) = if has_one { (one, other) } else { (other, one) };
        if has_one != has_other {
            wrong(&format!("has a `lease` with `{there}` but without `{missing}`"));
        }
    }
    for (keyword, path, kind) in files {
        let why =
            path.as_ref().and_then(|path| Some((path, context.host.pem_problem(Path::new(path), kind)?)));
        if let Some((path, why)) = why {
            let what = format!("has a `lease` whose `{keyword}` names `{path}`, which {why}");
            report(lease, &what, None, context);
        }
    }
    if let Some(path) = tls.key.as_ref().filter(|path| context.host.secret(Path::new(path)).exposed) {
        context.problems.add(lease.position, ProblemKind::ExposedSecret { path: path.clone() });
    }
    let user = user.clone().zip(password_file.as_ref()).map(|(name, file)| {
        let secret = context.host.secret(Path::new(&file.value));
        if secret.exposed {
            context.problems.add(file.position, ProblemKind::ExposedSecret { path: file.value.clone() });
        }
        if secret.bytes.and_then(decode_password).is_none() {
            // The value may be the password itself.
            let path = if file.value.starts_with('/') { &file.value } else { "..." };
            let what =
                format!("has a `lease` whose `password_file` `{path}` is unreadable or contains no password");
            report(lease, &what, None, context);
        }
        StoreUser { name, password_file: file.value.clone() }
    });
    StoreAccess { is_encrypted, tls: tls.clone(), user }
}
