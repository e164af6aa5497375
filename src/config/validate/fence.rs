//! Validates `fence` blocks: the local node must be listed, and each agent must support its parameters. An
//! agent that ignores a parameter could report a running node as fenced.

use std::sync::Arc;

use vrrpd_host::FenceMetadata;
use vrrpd_model::config::{FenceAction, FenceNode, Fences};
use vrrpd_model::text::nearest;

use super::scripts::check_agent;
use super::takeover_problem::{report, report_block};
use crate::context::Context;
use crate::draft::{FenceDraft, Located};
use crate::text::Position;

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
    if name.value.contains('/') {
        let what = "has an invalid node name, which must not contain `/`";
        report_block("fence", &name.value, name.position, what, None, context);
    }
    let Some(agent) = agent else {
        report_block("fence", &name.value, name.position, "has no `agent`", None, context);
        return None;
    };

    let node = FenceNode {
        name: name.value.clone(),
        agent: agent.value,
        action,
        params: params.iter().map(|param| param.value.clone()).collect(),
        timeout,
    };
    let program = node.program();
    if let Err((what, near)) = check_agent(&program, context, |file_name| suggest_agent(&node, file_name)) {
        report_block("fence", &node.name, agent.position, &what, near, context);
        return None;
    }

    let metadata = match context.host.fence_metadata(&program) {
        Ok(Some(metadata)) => metadata,
        // Offline validation cannot run the agent.
        Ok(None) => return Some(node),
        Err(why) => {
            let what = format!("has an agent that {why}");
            report_block("fence", &node.name, agent.position, &what, None, context);
            return None;
        }
    };
    if metadata.params.is_empty() {
        let what = "names a fence agent that lists no parameters for `action=metadata`, so `params` are passed to it \
                    unchecked";
        context.warn(agent.position, "agent", what);
    }
    check_params(&name, &params, &metadata, context);
    if !metadata.actions.is_empty() {
        check_actions(&node, agent.position, &metadata, context);
    }
    Some(node)
}

/// Formats `file_name` as a replacement for the node's `agent`, which is either a path or a bare name.
fn suggest_agent(node: &FenceNode, file_name: &str) -> String {
    if node.agent.starts_with('/') {
        node.program().with_file_name(file_name).display().to_string()
    } else {
        file_name.to_owned()
    }
}

/// Reports the parameters that the fence agent does not support, and the first required one that is missing.
fn check_params(
    node_name: &Located<String>,
    params: &[Located<(String, String)>],
    metadata: &FenceMetadata,
    context: &mut Context<'_>,
) {
    let mut configured = Vec::new();
    for Located { value: (param, _), position } in params {
        configured.push(param);
        if param == "action" {
            let what = "has `action` in `params`; set it directly in the `fence` block";
            report_block("fence", &node_name.value, *position, what, None, context);
        } else if !metadata.params.is_empty() && !metadata.params.contains(param) {
            let what = format!("has the parameter `{param}`, which its agent does not support");
            let near = nearest(param, metadata.params.iter().map(String::as_str)).map(str::to_owned);
            report_block("fence", &node_name.value, *position, &what, near, context);
        }
    }

    let is_configured = |name| configured.contains(&name);
    if let Some(synonyms) = metadata.required.iter().find(|synonyms| !synonyms.iter().any(is_configured))
        && let Some(missing) = synonyms.first()
    {
        let what = format!("lacks the parameter `{missing}`, which its agent requires");
        report_block("fence", &node_name.value, node_name.position, &what, None, context);
    }
}

/// Reports a fence agent that does not support the configured action or `status`.
fn check_actions(node: &FenceNode, position: Position, metadata: &FenceMetadata, context: &mut Context<'_>) {
    let (configured, alternative) = match node.action {
        FenceAction::Reboot => ("reboot", "off"),
        FenceAction::Off => ("off", "reboot"),
    };
    for (action, suggestion) in [(configured, Some(format!("action {alternative}"))), ("status", None)] {
        if !metadata.actions.iter().any(|supported| supported == action) {
            let what = format!("has an agent that does not support the action `{action}`");
            report_block("fence", &node.name, position, &what, suggestion, context);
        }
    }
}
