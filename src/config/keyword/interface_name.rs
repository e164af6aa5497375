//! Checks the name of a VMAC or ipvlan against the host's existing interfaces.

use vrrpd_host::Kind;
use vrrpd_model::units::IfName;

use super::line::{Line, Rejected};
use crate::problem_kind::ProblemKind;
use crate::text::Word;

/// Rejects the name of an existing interface, unless it has the type that `use_vmac` or `use_ipvlan` creates.
/// Such an interface is left over from an earlier run and is reused.
pub(super) fn refuse(word: &Word, name: &IfName, line: &Line<'_, '_>) -> Result<(), Rejected> {
    let (ours, description) = match line.keyword {
        "use_ipvlan" => (Kind::L2Ipvlan, "an ipvlan of mode l2"),
        _ => (Kind::PrivateMacvlan, "a private macvlan"),
    };
    let host = line.context.host;
    match host.link(name).filter(|link| host.is_real() && link.kind != ours) {
        None => Ok(()),
        Some(_) => {
            let what = format!("names `{name}`, which exists and is not {description}; the name is left out");
            Err(Rejected {
                position: word.position,
                problem: ProblemKind::Adjusted { keyword: line.keyword, what },
            })
        }
    }
}
