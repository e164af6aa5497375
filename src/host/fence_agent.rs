//! Queries and parses the metadata of a fence agent.

use std::path::Path;
use std::process::Command;

use super::agent::{AgentError, attribute, elements, said_by};

/// The options and actions that a fence agent supports.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
//=> FenceMetadata
pub struct FenceAdvice {
    /// Names of the agent's options.
    pub params: Vec<String>,
    /// The required options. Each entry lists the current name and the obsolete name, if there is one.
    pub required: Vec<Vec<String>>,
    /// Names of the supported actions.
    pub actions: Vec<String>,
}

/// Runs the agent's `metadata` action.
//=> query
pub(super) fn ask(program: &Path) -> Result<FenceAdvice, AgentError> {
    // Always pass an action, because the default action fences a machine.
    let text = said_by(Command::new(program), "action=metadata\n")?;
    let text = text.ok_or(AgentError::Timeout("metadata"))?;
    let metadata = read(&text);
    if lets_run(&text) {
        Err(AgentError::FabricFencing)
    } else if metadata.params.is_empty() {
        Err(AgentError::NoOptions)
    } else {
        Ok(metadata)
    }
}

/// Whether the agent does fabric fencing, which leaves the machine running. Such agents mark their `on`
/// action as automatic.
//=> is_fabric_fencing
fn lets_run(text: &str) -> bool {
    let is_on = |tag: &str| attribute(tag, "name") == Some("on");
    elements(text, "action")
        .any(|tag| is_on(tag) && matches!(attribute(tag, "automatic"), Some("1" | "true")))
}

//=> parse_metadata
fn read(text: &str) -> FenceAdvice {
    let names =
        |kind| elements(text, kind).filter_map(|tag| attribute(tag, "name")).map(str::to_owned).collect();
    let is_needed = |tag: &&str| {
        let is_set = |what: &str| matches!(attribute(tag, what), Some("1" | "true"));
        is_set("required") && !is_set("deprecated") && attribute(tag, "name") != Some("action")
    };
    let with_older = |tag| [attribute(tag, "name"), attribute(tag, "obsoletes")];
    let required = elements(text, "parameter").filter(is_needed).map(with_older);
    let required = required.map(|names| names.into_iter().flatten().map(str::to_owned).collect()).collect();
    FenceAdvice { params: names("parameter"), required, actions: names("action") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    //=> parses_options_and_actions
    fn an_agent_tells_its_options_and_what_it_can_do() {
        let text = r#"<resource-agent name="fence_x"><parameters>
<parameter name="action" unique="0" required="1"><content type="string" default="reboot" /></parameter>
<parameter name="ip" unique="0" required="1" obsoletes="ipaddr"></parameter>
<parameter name="ipaddr" unique="0" required="1" deprecated="1"></parameter>
<parameter name="delay" unique="0" required="0"></parameter>
</parameters><actions><action name="off" /><action name="status" /></actions></resource-agent>"#;
        let list = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>();
        let metadata = FenceAdvice {
            params: list(&["action", "ip", "ipaddr", "delay"]),
            required: vec![list(&["ip", "ipaddr"])],
            actions: list(&["off", "status"]),
        };
        assert_eq!(read(text), metadata);
    }

    #[test]
    //=> recognizes_fabric_fencing
    fn an_agent_that_switches_nothing_off_is_known_by_what_it_says() {
        for (on, expected) in [
            // fence_scsi, fence_brocade, fence_ipmilan.
            (r#"<action name="on" on_target="1" automatic="1"/>"#, true),
            (r#"<action name="on" automatic="1"/>"#, true),
            (r#"<action name="on" automatic="0"/>"#, false),
            (r#"<action name="list" automatic="1"/>"#, false),
        ] {
            assert_eq!(
                lets_run(&format!("<actions>{on}<action name=\"off\" /></actions>")),
                expected,
                "{on}"
            );
        }
    }
}
