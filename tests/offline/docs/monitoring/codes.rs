//! Generates `docs/reference/codes.md` from the problem and reason codes in the source, `codes.md` and
//! `conflicts.md`.

use vrrpd_proto::health::{Code, ObjectKind};

use super::source::{api_codes, codes};
use super::template::{Template, spell_out};
use crate::docs::markdown::{item, wrap};

/// The lists of the page: the group in the template, and the file, type and method that define the codes.
const LISTS: [(&str, &str, &str, &str); 5] = [
    ("instance", "src/proto/vrrp/reason.rs", "Reason", "code"),
    ("server", "src/proto/balancer/history.rs", "Cause", "as_str"),
    ("bfd", "src/proto/bfd/drops.rs", "DropReason", "code"),
    ("bfd", "src/sys/kernel/bfd_socket/scope.rs", "ScopeError", "code"),
    ("verdict", "src/control/api/vip.rs", "VipVerdict", "as_str"),
];

pub(crate) fn page() -> String {
    let mut page = Template::new(include_str!("codes.md"));
    for code in Code::ALL {
        page.fill(&format!("problem {code}"), |meaning| {
            let (title, severity, remedy) = (code.title(), code.severity().as_str(), code.remedy());
            let text = format!("**{title}** ({severity}). {meaning} {remedy}");
            format!("### {code}\n\n{}", wrap(&spell_out(&text)))
        });
    }
    page.list("object", ObjectKind::ALL.iter().map(|kind| kind.as_str().to_owned()));
    for (group, file, owner, method) in LISTS {
        page.list(group, codes(file, owner, method));
    }
    let is_problem = |finding: &String| Code::ALL.iter().any(|code| code.to_string() == *finding);
    let (problems, others): (Vec<_>, Vec<_>) = api_codes("FindingKind").into_iter().partition(is_problem);
    page.fill("findings like problems", |meaning| item(&format!("`{}`: {meaning}", problems.join("`, `"))));
    page.list("finding", others);
    format!("{}\n{}", page.finish(), include_str!("conflicts.md"))
}
