//! Builds the commands that findings suggest, so that they can be pasted into a POSIX shell.

use vrrpd_model::text::quote;

/// The note for a `sysctl` command whose setting is needed permanently.
pub(super) const SAVE_SYSCTL: &str =
    "to keep the setting after a reboot, also add it to a file in /etc/sysctl.d";

/// The circumstances in which the operator runs a suggested command.
#[derive(Clone, Copy, Debug)]
pub struct Shell<'a> {
    /// The network namespace that was examined, unless it is the operator's own.
    pub namespace: Option<&'a str>,
    /// Whether a program of this name is installed.
    pub has_program: fn(&str) -> bool,
}

impl Shell<'_> {
    /// Quotes `words` and joins them to a command for the examined namespace. Returns `None` if a word has a control
    /// character, because the escaped form that reaches the terminal would name something else.
    pub(super) fn command(self, words: &[&str]) -> Option<String> {
        let prefix = self.namespace.into_iter().flat_map(|name| ["ip", "netns", "exec", name]);
        let quoted: Option<Vec<_>> = prefix.chain(words.iter().copied()).map(quote).collect();
        Some(quoted?.join(" "))
    }

    /// Returns the `sysctl` command for the given `KEY=VALUE` settings.
    pub(super) fn sysctl(self, settings: &[String]) -> Option<String> {
        let words: Vec<&str> =
            ["sysctl", "-w"].into_iter().chain(settings.iter().map(String::as_str)).collect();
        self.command(&words)
    }
}

/// Returns an IPv4 setting of an interface for `sysctl`, which expects the dots in an interface name as slashes.
pub(super) fn interface_setting(interface: &str, setting: &str) -> String {
    format!("net.ipv4.conf.{}.{setting}", interface.replace('.', "/"))
}
