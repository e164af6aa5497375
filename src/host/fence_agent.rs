//! What an agent that switches machines off says of itself (`metadata`).

use std::path::Path;
use std::process::Command;

use super::agent::{attribute, elements, said_by};

/// What it knows.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FenceAdvice {
    /// Its options.
    pub params: Vec<String>,
    /// Those that it cannot do without, each with an older name if it has one.
    pub required: Vec<Vec<String>>,
    /// What it can do.
    pub actions: Vec<String>,
}

/// Asks an agent; what stands behind "an agent that" when it cannot be used.
pub(super) fn ask(program: &Path) -> Result<FenceAdvice, &'static str> {
    // Without an action it would switch something off.
    let text = said_by(Command::new(program), "action=metadata\n")?;
    let text = text.ok_or("does not answer when asked for its metadata")?;
    let advice = read(&text);
    if lets_run(&text) {
        Err("takes disks or a network from a machine and lets it run; a fence here must switch it off")
    } else if advice.params.is_empty() {
        Err("says nothing of its options when asked for its metadata")
    } else {
        Ok(advice)
    }
}

/// Whether it only shuts a machine out of something, which must then let it in again by itself: those say so.
fn lets_run(text: &str) -> bool {
    let is_on = |one: &str| attribute(one, "name") == Some("on");
    elements(text, "action")
        .any(|one| is_on(one) && matches!(attribute(one, "automatic"), Some("1" | "true")))
}

fn read(text: &str) -> FenceAdvice {
    let names =
        |kind| elements(text, kind).filter_map(|one| attribute(one, "name")).map(str::to_owned).collect();
    let is_needed = |one: &&str| {
        let says = |what: &str| matches!(attribute(one, what), Some("1" | "true"));
        says("required") && !says("deprecated") && attribute(one, "name") != Some("action")
    };
    let with_older = |one| [attribute(one, "name"), attribute(one, "obsoletes")];
    let required = elements(text, "parameter").filter(is_needed).map(with_older);
    let required = required.map(|names| names.into_iter().flatten().map(str::to_owned).collect()).collect();
    FenceAdvice { params: names("parameter"), required, actions: names("action") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_agent_tells_its_options_and_what_it_can_do() {
        let text = r#"<resource-agent name="fence_x"><parameters>
<parameter name="action" unique="0" required="1"><content type="string" default="reboot" /></parameter>
<parameter name="ip" unique="0" required="1" obsoletes="ipaddr"></parameter>
<parameter name="ipaddr" unique="0" required="1" deprecated="1"></parameter>
<parameter name="delay" unique="0" required="0"></parameter>
</parameters><actions><action name="off" /><action name="status" /></actions></resource-agent>"#;
        let list = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>();
        let advice = FenceAdvice {
            params: list(&["action", "ip", "ipaddr", "delay"]),
            required: vec![list(&["ip", "ipaddr"])],
            actions: list(&["off", "status"]),
        };
        assert_eq!(read(text), advice);
    }

    #[test]
    fn an_agent_that_switches_nothing_off_is_known_by_what_it_says() {
        for (on, lets) in [
            // fence_scsi, fence_brocade, fence_ipmilan.
            (r#"<action name="on" on_target="1" automatic="1"/>"#, true),
            (r#"<action name="on" automatic="1"/>"#, true),
            (r#"<action name="on" automatic="0"/>"#, false),
            (r#"<action name="list" automatic="1"/>"#, false),
        ] {
            assert_eq!(lets_run(&format!("<actions>{on}<action name=\"off\" /></actions>")), lets, "{on}");
        }
    }
}
