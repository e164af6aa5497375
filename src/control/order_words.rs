//! The words of the command line that order something: `reload`, `upgrade`, `announce`, `switchover`, `maintenance`,
//! `fenced`, `server`, `service`.

use std::ffi::OsString;
use std::time::Duration;

use vrrpd_model::text::nearest;
use vrrpd_proto::engine::ServiceAction;

use super::order::Order;
use super::server_order;
use super::span::span;

/// The verbs that order something, with what follows them.
pub(super) const VERBS: [(&str, &str); 8] = [
    ("reload", "[--json]"),
    ("upgrade", "[--json]"),
    ("announce", "NAME...|--all [--json]"),
    ("switchover", "NAME...|--all [--back | [--release] [--force] [--for TIME]] [--json]"),
    (
        "maintenance",
        "on|off NAME...|--all [--reason TEXT] [--for TIME | --until-boot] [--release] [--force] [--json]",
    ),
    ("fenced", "NODE... [--json]"),
    ("server", server_order::USAGE),
    ("service", "NAME cleanup|restart|manage|unmanage [--for TIME] [--json]"),
];

/// Understands the words behind one of [`VERBS`]; answers the order, and whether its answer is to be JSON.
pub(super) fn parse(verb: &str, words: &[OsString]) -> Result<(Order, bool), String> {
    if verb == "server" {
        return server_order::parse(words).map(|(wish, json)| (Order::Server(wish), json));
    }
    let Words { mut names, all, json, back, release, force, until_boot, reason, lasts } =
        Words::read(verb, words)?;
    let order = match verb {
        "reload" if names.is_empty() => Order::Reload {},
        "upgrade" if names.is_empty() => Order::Upgrade {},
        "upgrade" => return Err("it is the whole daemon that is upgraded".to_owned()),
        "reload" => return Err("it is the whole configuration that is read again".to_owned()),
        "fenced" => Order::Fenced { names },
        "service" => service(names, lasts)?,
        "announce" => Order::Announce { names, all },
        "switchover" => Order::Switchover { names, all, release, force, back, lasts },
        _ => {
            let on = match names.first().map(String::as_str) {
                Some("on") => true,
                Some("off") => false,
                _ => return Err("the first word is `on` or `off`".to_owned()),
            };
            names.remove(0);
            let reason = reason.unwrap_or_default();
            Order::Maintenance { on, names, all, reason, lasts, until_boot, release, force }
        }
    };
    Ok((order.check()?, json))
}

fn service(names: Vec<String>, lasts: Option<u64>) -> Result<Order, String> {
    let [name, word] = names.try_into().map_err(|_| "expected one service name and one action")?;
    let Some(action) = ServiceAction::ALL.into_iter().find(|action| action.word() == word) else {
        let similar = nearest(&word, ServiceAction::ALL.map(ServiceAction::word));
        let hint = similar.map(|similar| format!(", did you mean `{similar}`?")).unwrap_or_default();
        return Err(format!("unknown action `{}`{hint}", word.escape_debug()));
    };
    Ok(Order::Service { name, action, lasts })
}

#[derive(Default)]
struct Words {
    names: Vec<String>,
    all: bool,
    json: bool,
    back: bool,
    release: bool,
    force: bool,
    until_boot: bool,
    reason: Option<String>,
    lasts: Option<u64>,
}

impl Words {
    fn read(verb: &str, words: &[OsString]) -> Result<Self, String> {
        let options: &[&str] = match verb {
            "reload" | "upgrade" | "fenced" => &["--json"],
            "announce" => &["--json", "--all"],
            "service" => &["--json", "--for"],
            "switchover" => &["--json", "--all", "--back", "--release", "--force", "--for"],
            _ => &["--json", "--all", "--release", "--force", "--until-boot", "--for", "--reason"],
        };
        let mut read = Self::default();
        let mut words = words.iter().map(|word| word.to_string_lossy().into_owned());
        while let Some(word) = words.next() {
            let (option, mut value) = match word.split_once('=') {
                Some((option, value)) if option.starts_with("--") => (option, Some(value.to_owned())),
                _ => (word.as_str(), None),
            };
            if !option.starts_with('-') {
                read.names.push(word);
                continue;
            }
            if !options.contains(&option) {
                let meant = nearest(option, options.iter().copied());
                let meant = meant.map_or(String::new(), |meant| format!(", did you mean {meant}?"));
                return Err(format!("there is no {option}{meant}"));
            }
            let mut value_of =
                || value.take().or_else(|| words.next()).ok_or(format!("{option} needs a value"));
            match option {
                "--for" => {
                    let given = value_of()?;
                    let wrong = || format!("--for takes a time such as 90s, 30m, 2h or 1d, not `{given}`");
                    read.lasts = Some(span(&given).as_ref().map(Duration::as_secs).ok_or_else(wrong)?);
                }
                "--reason" => read.reason = Some(value_of()?),
                "--all" => read.all = true,
                "--back" => read.back = true,
                "--release" => read.release = true,
                "--force" => read.force = true,
                "--until-boot" => read.until_boot = true,
                _ => read.json = true,
            }
            if value.is_some() {
                return Err(format!("{option} takes no value"));
            }
        }
        Ok(read)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn order(line: &str) -> Result<Order, String> {
        let words: Vec<OsString> = line.split(' ').skip(1).map(Into::into).collect();
        parse(line.split(' ').next().unwrap(), &words).map(|(order, _)| order)
    }

    #[test]
    fn the_words_of_an_order_survive_their_way_to_the_daemon() {
        for line in [
            "reload",
            "upgrade",
            "announce web db",
            "announce --all",
            "fenced node1 node2",
            "switchover web",
            "switchover web --release --for 2h",
            "switchover web --force",
            "switchover --back web",
            "maintenance on web --reason kernel --for=30m",
            "maintenance on --all --until-boot --force",
            "maintenance off web",
            "server fwmark:3 10.0.0.5:80 drain --for 2h",
            "server fwmark:3 10.0.0.5:80 weight 5",
            "service db cleanup",
            "service db restart --json",
            "service db unmanage --for 1h",
            "service restart manage",
        ] {
            let order = order(line).unwrap();
            let (path, body) = order.request();
            let verb = path.strip_prefix("/v1/").unwrap();
            assert!(line.starts_with(verb));
            assert_eq!(Order::of_request(verb, body.as_bytes()), Ok(order));
        }
    }

    #[test]
    fn a_plain_switchover_has_no_field_that_the_released_daemon_rejects() {
        assert!(!order("switchover web").unwrap().request().1.contains("force"));
    }

    #[test]
    fn an_order_that_says_too_much_or_too_little_is_none() {
        for line in [
            "reload web",
            "announce",
            "announce web --all",
            "announce --al",
            "announce --release web",
            "fenced",
            "fenced --all",
            "switchover web --back --for 2h",
            "switchover web --back --force",
            "switchover web --for",
            "switchover web --for 0",
            "switchover web --for 2x",
            "switchover web --release=yes",
            "maintenance web",
            "maintenance on",
            "maintenance off web --force",
            "maintenance on web --for 2h --until-boot",
            "service",
            "service db",
            "service restart db",
            "service db web restart",
            "service db restart --for 1h",
            "service db manage --for 1h",
            "service db unmanage --for 1",
            "service db cleanup --force",
            "service --all cleanup",
        ] {
            assert!(order(line).is_err(), "{line}");
        }
        for (verb, body) in [
            ("announce", "{}"),
            ("announce", "{\"name\":\"web\"}"),
            ("announce", "{\"names\":\"web\"}"),
            ("maintenance", "{\"names\":[\"web\"]}"),
            ("reload", "{\"file\":\"x\"}"),
            ("reload", "[]"),
            ("service", r#"{"name":"db"}"#),
            ("service", r#"{"name":"db","action":"stop"}"#),
            ("service", r#"{"name":"db","action":"unmanage","for":0}"#),
            ("reload", "{"),
            ("explode", "{}"),
        ] {
            assert!(Order::of_request(verb, body.as_bytes()).is_err(), "{verb} {body}");
        }
    }
}
