//! Validates `fence` blocks: the local node must be listed, and each agent must support its parameters. An
//! agent that ignores a parameter could report a running node as fenced.

use std::sync::Arc;

use vrrpd_model::config::{FenceAction, FenceNode, Fences};
use vrrpd_model::text::nearest;

use super::scripts::check_agent;
use super::takeover_problem::{report, report_block};
use crate::context::Context;
use crate::draft::{FenceDraft, Located};

/// Validates the `fence` blocks of one `vrrp_takeover` block. Returns `None` if there are none.
pub(super) fn complete(
    takeover: &Located<String>,
    drafts: Vec<FenceDraft>,
    [has_lease, has_services]: [bool; 2],
    context: &mut Context<'_>,
) -> Option<Arc<Fences>> {
    let here = Located::new(takeover.value.clone(), drafts.first()?.name.position);
    if !has_lease {
        report(
            &here,
            "has a `fence` but no `lease`, which is required so that only one node fences",
            None,
            context,
        );
    }
    if !has_services {
        report(&here, "has a `fence` but no `services`; a VIP alone needs no fencing", None, context);
    }
    if drafts.len() == 1 {
        report(&here, "has a `fence` block for only one node, but needs one for each node", None, context);
    }
    let own = context.config_id.to_owned();
    // Offline validation does not know which node the file is for.
    if context.host.is_real() && !drafts.iter().any(|draft| draft.name.value == own) {
        let near = nearest(&own, drafts.iter().map(|draft| draft.name.value.as_str())).map(str::to_owned);
        let what = format!(
            "has no `fence {own}` block, so the other nodes cannot fence this node (the node name is set \
             with `-i`)"
        );
        report(&here, &what, near, context);
    }
    let mut nodes: Vec<Arc<FenceNode>> = Vec::with_capacity(drafts.len());
    for draft in drafts {
        let position = draft.name.position;
        let Some(node) = node(draft, context) else { continue };
        // This `fence` block is probably an unedited copy of another, so fencing its node would power off the
        // wrong machine.
        if let Some(other) = nodes.iter().find(|other| other.is_same_machine(&node)) {
            let what =
                format!("has the same agent and `params` as `{}`, so it would fence that node", other.name);
            report_block("fence", &node.name, position, &what, None, context);
        }
        nodes.push(Arc::new(node));
    }
    Some(Arc::new(Fences { own, nodes }))
}

fn node(draft: FenceDraft, context: &mut Context<'_>) -> Option<FenceNode> {
    let FenceDraft { name, agent, action, params, timeout } = draft;
    let mut wrong =
        |position, what: &str, near| report_block("fence", &name.value, position, what, near, context);
    if name.value.contains('/') {
        wrong(name.position, "has an invalid node name, which must not contain `/`", None);
    }
    let Some(Located { value: agent, position }) = agent else {
        wrong(name.position, "has no `agent`", None);
        return None;
    };
    let node = FenceNode {
        name: name.value.clone(),
        agent,
        action,
        params: params.iter().map(|param| param.value.clone()).collect(),
        timeout,
    };
    let program = node.program();
    let named = |near: &str| {
        let is_path = node.agent.starts_with('/');
        if is_path { program.with_file_name(near).display().to_string() } else { near.to_owned() }
    };
    if let Err((what, near)) = check_agent(&program, context, named) {
        report_block("fence", &node.name, position, &what, near, context);
        return None;
    }
    let metadata = match context.host.fence_metadata(&program) {
        Ok(Some(metadata)) => metadata,
        // Offline validation cannot run the agent.
        Ok(None) => return Some(node),
        Err(why) => {
            report_block("fence", &node.name, position, &format!("has an agent that {why}"), None, context);
            return None;
        }
    };
    let mut wrong =
        |position, what: &str, near| report_block("fence", &node.name, position, what, near, context);
    for Located { value: (param, _), position } in &params {
        if param == "action" {
            wrong(*position, "has `action` in `params`; set it directly in the `fence` block", None);
        } else if !metadata.params.contains(param) {
            let near = nearest(param, metadata.params.iter().map(String::as_str)).map(str::to_owned);
            wrong(*position, &format!("has the parameter `{param}`, which its agent does not support"), near);
        }
    }
    let is_missing = |names: &&Vec<String>| !params.iter().any(|param| names.contains(&param.value.0));
    if let Some(missing) = metadata.required.iter().find(is_missing).and_then(|names| names.first()) {
        wrong(name.position, &format!("lacks the parameter `{missing}`, which its agent requires"), None);
    }
    let (wanted, other) = match action {
        FenceAction::Reboot => ("reboot", "off"),
        FenceAction::Off => ("off", "reboot"),
    };
    for (task, near) in [(wanted, Some(format!("action {other}"))), ("status", None)] {
        if !metadata.actions.iter().any(|known| known == task) {
            wrong(position, &format!("has an agent that does not support the action `{task}`"), near);
        }
    }
    Some(node)
}
