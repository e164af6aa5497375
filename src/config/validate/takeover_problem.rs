//! Reports the fatal problems of `vrrp_service`, `vrrp_takeover` and `fence` blocks.

use crate::context::Context;
use crate::draft::Located;
use crate::problem_kind::ProblemKind;
use crate::text::Position;

/// Reports a problem of the `vrrp_takeover` block `name`.
pub(super) fn report(name: &Located<String>, what: &str, near: Option<String>, context: &mut Context<'_>) {
    report_block("vrrp_takeover", &name.value, name.position, what, near, context);
}

/// Reports a problem of the block `name`, whose keyword is `kind`.
pub(super) fn report_block(
    kind: &'static str,
    name: &str,
    position: Position,
    what: &str,
    suggestion: Option<String>,
    context: &mut Context<'_>,
) {
    let problem = ProblemKind::Takeover { kind, name: name.to_owned(), what: what.to_owned(), suggestion };
    context.problems.add(position, problem);
}
