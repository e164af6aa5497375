//! Queries and parses the metadata of a fence agent.

use std::path::Path;
use std::process::Command;

use super::agent::{AgentError, attribute, elements, run_for_output};

/// The options and actions that a fence agent supports. The lists are empty if its metadata is empty or invalid.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FenceMetadata {
    /// Names of the agent's options.
    pub params: Vec<String>,
    /// The required options. Each entry lists the current name and the obsolete name, if there is one.
    pub required: Vec<Vec<String>>,
    /// Names of the actions that the fence agent supports.
    pub actions: Vec<String>,
}

/// Runs the agent's `metadata` action.
pub(super) fn query(program: &Path) -> Result<FenceMetadata, AgentError> {
    // Always pass an action, because the default action fences a machine.
    let text = run_for_output(Command::new(program), "action=metadata\n")?;
    let text = text.ok_or(AgentError::Timeout("metadata"))?;
    if is_fabric_fencing(&text) { Err(AgentError::FabricFencing) } else { Ok(parse_metadata(&text)) }
}

/// Whether the agent does fabric fencing, which leaves the machine running. Such agents mark their `on`
/// action as automatic.
fn is_fabric_fencing(text: &str) -> bool {
    let is_on = |tag: &str| attribute(tag, "name") == Some("on");
    elements(text, "action")
        .any(|tag| is_on(tag) && matches!(attribute(tag, "automatic"), Some("1" | "true")))
}

fn parse_metadata(text: &str) -> FenceMetadata {
    let names =
        |kind| elements(text, kind).filter_map(|tag| attribute(tag, "name")).map(str::to_owned).collect();
    let is_needed = |tag: &&str| {
        let is_set = |what: &str| matches!(attribute(tag, what), Some("1" | "true"));
        is_set("required") && !is_set("deprecated") && attribute(tag, "name") != Some("action")
    };
    let with_older = |tag| [attribute(tag, "name"), attribute(tag, "obsoletes")];
    let required = elements(text, "parameter").filter(is_needed).map(with_older);
    let required = required.map(|names| names.into_iter().flatten().map(str::to_owned).collect()).collect();
    FenceMetadata { params: names("parameter"), required, actions: names("action") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_options_and_actions() {
        let text = r#"<resource-agent name="fence_x"><parameters>
<parameter name="action" unique="0" required="1"><content type="string" default="reboot" /></parameter>
<parameter name="ip" unique="0" required="1" obsoletes="ipaddr"></parameter>
<parameter name="ipaddr" unique="0" required="1" deprecated="1"></parameter>
<parameter name="delay" unique="0" required="0"></parameter>
</parameters><actions><action name="off" /><action name="status" /></actions></resource-agent>"#;
        let list = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>();
        let metadata = FenceMetadata {
            params: list(&["action", "ip", "ipaddr", "delay"]),
            required: vec![list(&["ip", "ipaddr"])],
            actions: list(&["off", "status"]),
        };
        assert_eq!(parse_metadata(text), metadata);
    }

    #[test]
    fn recognizes_fabric_fencing() {
        for (on, expected) in [
            // Samples from fence_scsi, fence_brocade and fence_ipmilan.
            (r#"<action name="on" on_target="1" automatic="1"/>"#, true),
            (r#"<action name="on" automatic="1"/>"#, true),
            (r#"<action name="on" automatic="0"/>"#, false),
            (r#"<action name="list" automatic="1"/>"#, false),
        ] {
            assert_eq!(
                is_fabric_fencing(&format!("<actions>{on}<action name=\"off\" /></actions>")),
                expected,
                "{on}"
            );
        }
    }
}
