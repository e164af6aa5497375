//! Dispatches D-Bus method calls. Error messages have the wording of GLib, which keepalived uses.

use std::fs;

use serde::{Deserialize, Serialize};
use vrrpd_proto::vrrp::State;

use super::introspection;
use super::message::Message;
use super::objects::{Object, Objects};
use super::wire::Writer;

pub(super) const DAEMON: &str = "org.keepalived.Vrrp1.Vrrp";
pub(super) const INSTANCE: &str = "org.keepalived.Vrrp1.Instance";
const PROPERTIES: &str = "org.freedesktop.DBus.Properties";
const INTROSPECTABLE: &str = "org.freedesktop.DBus.Introspectable";
const PEER: &str = "org.freedesktop.DBus.Peer";

/// A command from a D-Bus client. It carries no untrusted data, because the instance name in it comes from
/// the configuration.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum BusCommand {
    /// `PrintData`: write the `.data` dump files.
    PrintData,
    /// `PrintStats`: write the VRRP counters to the `.stats` dump file.
    PrintStats,
    /// `PrintStatsClear`: write the VRRP counters to the `.stats` dump file and reset them.
    PrintStatsClear,
    /// `SendGarp`: announce the VIPs of the instance with this name.
    Announce(String),
    /// `ReloadConfig`: reload the configuration.
    Reload,
}

/// The result of dispatching a method call.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Dispatch {
    /// The D-Bus method call is answered directly with this message.
    Reply(Message),
    /// The D-Bus method call is a command, which must be forwarded to the supervisor process.
    Command(BusCommand),
}

/// Returns keepalived's D-Bus number and name for a VRRP state.
pub(super) fn state(state: State) -> (u32, &'static str) {
    match state {
        State::Init => (0, "Init"),
        State::Backup => (1, "Backup"),
        State::Master => (2, "Master"),
        State::Fault => (3, "Fault"),
    }
}

/// Dispatches a method call. `state_of` returns the VRRP state of an instance by name.
pub(super) fn dispatch(call: &Message, objects: &Objects, state_of: &dyn Fn(&str) -> State) -> Dispatch {
    let command = |command| match call.signature.as_str() {
        "" => Dispatch::Command(command),
        _ => Dispatch::Reply(mismatch(call, "")),
    };
    Dispatch::Reply(match (objects.at(&call.path), call.interface.as_str(), call.member.as_str()) {
        (_, INTROSPECTABLE, "Introspect") if !call.signature.is_empty() => mismatch(call, ""),
        (object, INTROSPECTABLE, "Introspect") => {
            let text = introspection::document(object, &objects.children(&call.path));
            Message::reply(call).with_body("s", |body| body.string(&text))
        }
        (_, PEER, "Ping") => Message::reply(call),
        (_, PEER, "GetMachineId") => machine_id(call),
        (None, ..) => unknown(call, &format!("Object does not exist at path “{}”", call.path)),
        (Some(Object::Daemon), DAEMON, "PrintData") => return command(BusCommand::PrintData),
        (Some(Object::Daemon), DAEMON, "PrintStats") => return command(BusCommand::PrintStats),
        (Some(Object::Daemon), DAEMON, "PrintStatsClear") => return command(BusCommand::PrintStatsClear),
        (Some(Object::Daemon), DAEMON, "ReloadConfig") => return command(BusCommand::Reload),
        (Some(Object::Instance(name)), INSTANCE, "SendGarp") => {
            return command(BusCommand::Announce(name.clone()));
        }
        (Some(object), PROPERTIES, "Get") => properties(call, "ss", object, state_of),
        (Some(object), PROPERTIES, "GetAll") => properties(call, "s", object, state_of),
        (Some(object), PROPERTIES, "Set") => properties(call, "ssv", object, state_of),
        (Some(object), interface, member) => {
            let text = if [interface_of(object), PROPERTIES, PEER, INTROSPECTABLE].contains(&interface) {
                format!("No such method “{member}”")
            } else {
                format!("No such interface “{interface}” on object at path {}", call.path)
            };
            unknown(call, &text)
        }
    })
}

fn interface_of(object: &Object) -> &'static str {
    match object {
        Object::Daemon => DAEMON,
        Object::Instance(_) => INSTANCE,
    }
}

/// Replies to the D-Bus property method `Get`, `GetAll` or `Set`, whose arguments must have `signature`.
fn properties(call: &Message, signature: &str, object: &Object, state_of: &dyn Fn(&str) -> State) -> Message {
    let mut arguments = call.body_reader();
    let interface = arguments.string().filter(|_| call.signature == signature);
    let name = if call.member == "GetAll" { Some("") } else { arguments.string() };
    let Some((interface, name)) = interface.zip(name) else { return mismatch(call, signature) };
    let (instance, names) = match object {
        Object::Daemon => ("", &[][..]),
        Object::Instance(instance) => (instance.as_str(), &["Name", "State"][..]),
    };
    let invalid = |text: String| Message::error(call, "InvalidArgs", &text);
    match call.member.as_str() {
        _ if interface != interface_of(object) => invalid(format!("No such interface “{interface}”")),
        "GetAll" => Message::reply(call).with_body("a{sv}", |body| {
            body.array(|entries| {
                for name in names {
                    property(entries.align(8).string(name), name, instance, state_of(instance));
                }
            })
        }),
        _ if !names.contains(&name) => invalid(format!("No such property “{name}”")),
        "Get" => {
            Message::reply(call).with_body("v", |body| property(body, name, instance, state_of(instance)))
        }
        _ => invalid(format!("Property “{name}” is not writable")),
    }
}

/// Writes an instance's D-Bus property `Name` or `State` as a variant.
fn property<'w>(to: &'w mut Writer, name: &str, instance: &str, current: State) -> &'w mut Writer {
    let (number, text) = state(current);
    match name {
        "Name" => to.signature("(s)").align(8).string(instance),
        _ => to.signature("(us)").align(8).number(number).string(text),
    }
}

fn mismatch(call: &Message, expected: &str) -> Message {
    let text =
        format!("Type of message, “({})”, does not match expected type “({expected})”", call.signature);
    Message::error(call, "InvalidArgs", &text)
}

fn unknown(call: &Message, text: &str) -> Message {
    Message::error(call, "UnknownMethod", text)
}

fn machine_id(call: &Message) -> Message {
    let paths = ["/etc/machine-id", "/var/lib/dbus/machine-id"];
    match paths.into_iter().find_map(|file| fs::read_to_string(file).ok()) {
        Some(id) => Message::reply(call).with_body("s", |body| body.string(id.trim())),
        None => Message::error(call, "Failed", "Cannot read the machine ID"),
    }
}

#[cfg(test)]
mod tests {
    use vrrpd_model::config::{Model, VrrpInstance};
    use vrrpd_model::units::{AdvertInterval, Seconds, Vrid};

    use super::*;
    use crate::state::Description;

    const VRRP: &str = "/org/keepalived/Vrrp1/Vrrp";
    const WEB: &str = "/org/keepalived/Vrrp1/Instance/none/7/IPv4";

    /// Dispatches a method call whose arguments are all strings.
    fn dispatch(path: &str, interface: &str, member: &str, values: &[&str]) -> Dispatch {
        let mut model = Model::default();
        let interval = AdvertInterval::V2(Seconds::new(1).unwrap());
        let plain = VrrpInstance::with_defaults("web", Vrid::new(7).unwrap(), interval);
        model.instances = vec![VrrpInstance { interface: None, ..plain }.into()];
        let description = Description::of(&model, "node");
        let objects = Objects::new("/org/keepalived/Vrrp1", "none", &description.instances);
        let call = Message::signal(path, interface, member).with_body(&"s".repeat(values.len()), |body| {
            values.iter().fold(body, |body, value| body.string(value))
        });
        super::dispatch(&call, &objects, &|_| State::Master)
    }

    /// Invalid D-Bus calls get the error messages that were recorded from keepalived 2.4.3.
    #[test]
    fn invalid_calls_get_keepalived_s_error_messages() {
        for (path, interface, member, values, error, text) in [
            (VRRP, DAEMON, "Nope", &[][..], "UnknownMethod", "No such method “Nope”"),
            (
                VRRP,
                "a.b",
                "C",
                &[],
                "UnknownMethod",
                &format!("No such interface “a.b” on object at path {VRRP}"),
            ),
            ("/a", DAEMON, "PrintData", &[], "UnknownMethod", "Object does not exist at path “/a”"),
            (VRRP, PROPERTIES, "GetAll", &["a.b"], "InvalidArgs", "No such interface “a.b”"),
            (WEB, PROPERTIES, "Get", &[INSTANCE, "Nope"], "InvalidArgs", "No such property “Nope”"),
            (
                VRRP,
                DAEMON,
                "PrintData",
                &["x"],
                "InvalidArgs",
                "Type of message, “(s)”, does not match expected type “()”",
            ),
        ] {
            let Dispatch::Reply(reply) = dispatch(path, interface, member, values) else {
                panic!("{member} is a command")
            };
            assert_eq!(reply.error, format!("org.freedesktop.DBus.Error.{error}"), "{member}");
            assert_eq!(reply.body_reader().string(), Some(text));
        }
    }

    #[test]
    fn properties_have_the_types_that_introspection_declares() {
        let document = introspection::document(Some(&Object::Instance("web".to_owned())), &[]);
        for (name, signature) in [("Name", "(s)"), ("State", "(us)")] {
            let Dispatch::Reply(reply) = dispatch(WEB, PROPERTIES, "Get", &[INSTANCE, name]) else {
                panic!("reading {name} is not a command")
            };
            assert_eq!(reply.body_reader().signature(), Some(signature));
            assert!(document.contains(&format!("<property type=\"{signature}\" name=\"{name}\"")), "{name}");
        }
    }

    #[test]
    fn methods_map_to_commands_and_state_has_a_number_and_a_name() {
        assert_eq!(dispatch(VRRP, DAEMON, "ReloadConfig", &[]), Dispatch::Command(BusCommand::Reload));
        assert_eq!(
            dispatch(WEB, INSTANCE, "SendGarp", &[]),
            Dispatch::Command(BusCommand::Announce("web".to_owned()))
        );
        let Dispatch::Reply(reply) = dispatch(WEB, PROPERTIES, "Get", &[INSTANCE, "State"]) else {
            panic!("a property is not a command")
        };
        assert_eq!(reply.signature, "v");
        assert_eq!(reply.body, b"\x04(us)\0\0\0\x02\0\0\0\x06\0\0\0Master\0");
    }
}
