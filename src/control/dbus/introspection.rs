//! The XML that D-Bus clients get from `Introspect`.

use super::objects::Object;

const HEAD: &str = r#"<!DOCTYPE node PUBLIC "-//freedesktop//DTD D-BUS Object Introspection 1.0//EN"
 "http://www.freedesktop.org/standards/dbus/1.0/introspect.dtd">
<node>
"#;

/// Introspection XML for the standard D-Bus interfaces that every object implements.
const COMMON: &str = r#" <interface name="org.freedesktop.DBus.Properties">
  <method name="Get">
   <arg type="s" name="interface_name" direction="in"/>
   <arg type="s" name="property_name" direction="in"/>
   <arg type="v" name="value" direction="out"/>
  </method>
  <method name="GetAll">
   <arg type="s" name="interface_name" direction="in"/>
   <arg type="a{sv}" name="properties" direction="out"/>
  </method>
  <method name="Set">
   <arg type="s" name="interface_name" direction="in"/>
   <arg type="s" name="property_name" direction="in"/>
   <arg type="v" name="value" direction="in"/>
  </method>
  <signal name="PropertiesChanged">
   <arg type="s" name="interface_name"/>
   <arg type="a{sv}" name="changed_properties"/>
   <arg type="as" name="invalidated_properties"/>
  </signal>
 </interface>
 <interface name="org.freedesktop.DBus.Introspectable">
  <method name="Introspect">
   <arg type="s" name="xml_data" direction="out"/>
  </method>
 </interface>
 <interface name="org.freedesktop.DBus.Peer">
  <method name="Ping"/>
  <method name="GetMachineId">
   <arg type="s" name="machine_uuid" direction="out"/>
  </method>
 </interface>
"#;

const DAEMON: &str = r#" <interface name="org.keepalived.Vrrp1.Vrrp">
  <method name="PrintData"/>
  <method name="PrintStats"/>
  <method name="PrintStatsClear"/>
  <method name="ReloadConfig"/>
  <signal name="VrrpStarted"/>
  <signal name="VrrpReloaded"/>
  <signal name="VrrpStopped"/>
 </interface>
"#;

/// The D-Bus introspection XML for a VRRP instance. As in keepalived, the `Name` property is a struct of one string:
/// clients with generated proxies reject any other type.
const INSTANCE: &str = r#" <interface name="org.keepalived.Vrrp1.Instance">
  <method name="SendGarp"/>
  <signal name="VrrpStatusChange">
   <arg type="u" name="status"/>
  </signal>
  <property type="(s)" name="Name" access="read"/>
  <property type="(us)" name="State" access="read"/>
 </interface>
"#;

/// Returns the D-Bus introspection XML for one object path: the interfaces of `object`, and the child nodes `below`.
pub(super) fn document(object: Option<&Object>, below: &[&str]) -> String {
    let own = match object {
        None => [""; 2],
        Some(Object::Daemon) => [COMMON, DAEMON],
        Some(Object::Instance(_)) => [COMMON, INSTANCE],
    };
    let below: String = below.iter().map(|element| format!(" <node name=\"{element}\"/>\n")).collect();
    format!("{HEAD}{}{below}</node>\n", own.concat())
}
