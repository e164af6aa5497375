//! The `vrrpd server` command, which overrides the state or weight of a real server.

use std::ffi::OsString;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::text::nearest;

use super::span::span;

/// What follows the verb.
pub(super) const USAGE: &str =
    "VIRTUAL-SERVER REAL-SERVER drain|ready|weight N [--for 2h] [--reason TEXT] [--json]";

/// Limit on the length of a reason, in bytes. The reason appears in every line that shows the override.
//=> MAX_REASON_LEN
const LONGEST_REASON: usize = 200;

/// A command that sets or removes the override of one real server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
//=> RealServerCommand
pub struct ServerWish {
    /// Name of the virtual server: `10.0.0.100:80/tcp`, `fwmark:3` or `group:NAME`.
    pub virtual_server: String,
    /// Address and port of the real server, such as `10.0.0.5:80`.
    pub real_server: String,
    pub task: ServerDuty,
    /// Seconds after which the override expires.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seconds: Option<u32>,
    /// Free text that `status` and `why` show.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
}

/// What `vrrpd server` does to a real server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
//=> RealServerAction
pub enum ServerDuty {
    /// Send no new connections to the real server. Existing connections continue.
    Drain,
    /// Remove the override, so that the configuration and health checks apply again.
    Ready,
    /// Use this weight instead of the configured one.
    Weight(u32),
}

/// The highest weight that IPVS accepts.
//=> MAX_WEIGHT
const MOST_WEIGHT: u32 = 65_535;

impl ServerWish {
    /// Checks the limits that do not depend on which server is named.
    //=> validate
    pub(super) fn check(&self) -> Result<(), String> {
        if matches!(self.task, ServerDuty::Weight(weight) if weight > MOST_WEIGHT) {
            return Err(format!("a weight is a number from 0 to {MOST_WEIGHT}"));
        }
        if self.task == ServerDuty::Ready && self.seconds.is_some() {
            return Err("`ready` has no end".to_owned());
        }
        if self.seconds == Some(0) {
            return Err("an order counts for at least a second".to_owned());
        }
        let is_line = |reason: &String| reason.len() <= LONGEST_REASON && !reason.contains(char::is_control);
        if !self.reason.as_ref().is_none_or(is_line) {
            return Err(format!("a reason is one line of at most {LONGEST_REASON} bytes"));
        }
        Ok(())
    }
}

/// Understands the words behind the verb; answers also whether the answer is to be JSON.
pub(super) fn parse(words: &[OsString]) -> Result<(ServerWish, bool), String> {
    const OPTIONS: [&str; 3] = ["--for", "--reason", "--json"];
    let (mut names, mut seconds, mut reason, mut json) = (Vec::new(), None, None, false);
    let mut words = words.iter().map(|word| word.to_string_lossy().into_owned());
    while let Some(word) = words.next() {
        let (option, mut value) = match word.split_once('=') {
            Some((option, value)) if option.starts_with("--") => (option, Some(value.to_owned())),
            _ => (word.as_str(), None),
        };
        let mut value = || value.take().or_else(|| words.next()).ok_or(format!("{option} needs a value"));
        match option {
            "--json" => json = true,
            "--reason" => reason = Some(value()?),
            "--for" => {
                let given = value()?;
                let span = span(&given).as_ref().map(Duration::as_secs).and_then(|span| span.try_into().ok());
                seconds = Some(span.ok_or(format!("--for takes a span like 30m, 2h or 1d, not `{given}`"))?);
            }
            unknown if unknown.starts_with('-') => {
                let meant = nearest(unknown, OPTIONS);
                let meant = meant.map_or(String::new(), |meant| format!(", did you mean {meant}?"));
                return Err(format!("there is no {unknown}{meant}"));
            }
            _ => names.push(word),
        }
    }
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let (server, real, task) = match names[..] {
        [server, real, "drain"] => (server, real, ServerDuty::Drain),
        [server, real, "ready"] => (server, real, ServerDuty::Ready),
        [server, real, "weight", weight] => {
            let wrong = format!("a weight is a number from 0 to {MOST_WEIGHT}, not `{weight}`");
            (server, real, ServerDuty::Weight(weight.parse().map_err(|_| wrong)?))
        }
        [_, _, "weight"] => return Err("which weight?".to_owned()),
        [_, _, other, ..] => return Err(format!("`{other}` is nothing that a real server can do")),
        _ => return Err("a virtual server and one of its real servers are to be named".to_owned()),
    };
    let (virtual_server, real_server) = (server.to_owned(), real.to_owned());
    let wish = ServerWish { virtual_server, real_server, task, seconds, reason };
    wish.check()?;
    Ok((wish, json))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(line: &str) -> Result<ServerWish, String> {
        let words: Vec<OsString> = line.split(' ').filter(|word| !word.is_empty()).map(Into::into).collect();
        parse(&words).map(|(wish, _)| wish)
    }

    #[test]
    fn an_order_is_said_as_it_is_spoken() {
        let wish = read("10.0.0.100:80 10.0.0.5:80 drain --for 2h --reason=disk").unwrap();
        assert_eq!(
            (wish.task, wish.seconds, wish.reason.as_deref()),
            (ServerDuty::Drain, Some(7200), Some("disk"))
        );
        assert_eq!(read("fwmark:3 10.0.0.5:80 weight 7").unwrap().task, ServerDuty::Weight(7));
        for (line, complaint) in [
            ("", "a virtual server and one of its real servers are to be named"),
            ("fwmark:3 drain", "a virtual server and one of its real servers are to be named"),
            ("fwmark:3 10.0.0.5:80 explode", "`explode` is nothing that a real server can do"),
            ("fwmark:3 10.0.0.5:80 weight", "which weight?"),
            ("fwmark:3 10.0.0.5:80 weight -1", "there is no -1"),
            ("fwmark:3 10.0.0.5:80 weight 65536", "a weight is a number from 0 to 65535"),
            ("fwmark:3 10.0.0.5:80 ready --for 2h", "`ready` has no end"),
            ("fwmark:3 10.0.0.5:80 drain --for 2", "--for takes a span like 30m, 2h or 1d, not `2`"),
            ("fwmark:3 10.0.0.5:80 drain --reson x", "there is no --reson, did you mean --reason?"),
        ] {
            assert_eq!(read(line), Err(complaint.to_owned()), "{line}");
        }
        let lines = ServerWish { reason: Some("a\nb".to_owned()), ..wish };
        assert!(lines.check().is_err());
    }
}
