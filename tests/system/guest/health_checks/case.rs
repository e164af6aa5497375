//! One test case: a health check, the server that it runs against, and the expected results.

use std::fmt;

/// The configured weight of every real server.
const WEIGHT: u32 = 10;

/// The result of a health check, as the IPVS table shows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// The real server is in the table with this weight.
    Weight(u32),
    Fail,
    /// The health check gave no result, so the real server keeps its initial state: down with `alpha`, otherwise up.
    Undecided,
}

impl Outcome {
    pub(crate) const PASS: Self = Self::Weight(WEIGHT);

    /// Parses a line from `guest.py`: `verdict`, the case number, and the weight of each real server in the table.
    pub(crate) fn parse(line: &str) -> Option<(u16, Self)> {
        let (number, weights) = line.strip_prefix("verdict ")?.split_once(':')?;
        let outcome = match weights.split_whitespace().collect::<Vec<_>>()[..] {
            [] => Self::Fail,
            [_] => Self::Undecided,
            [weight, ..] => Self::Weight(weight.parse().ok()?),
        };
        Some((number.parse().ok()?, outcome))
    }
}

/// How keepalived's result for a health check relates to vrrpd's.
#[derive(Clone, Copy, Debug)]
enum Keepalived {
    Same,
    /// keepalived may mark the server as down where vrrpd does not, depending on version or timing. The test case is
    /// therefore not run with keepalived.
    Stricter,
    /// keepalived intentionally differs from vrrpd. The fields are its result and the title in
    /// `docs/reference/differences.md`.
    Exception(Outcome, &'static str),
}

/// A health check and its scripted server. By default, the check is expected to pass in both vrrpd and
/// keepalived.
#[derive(Clone, Debug)]
pub(crate) struct Case {
    checker: &'static str,
    /// Configuration lines for the health check's block, separated by `;`.
    options: String,
    /// Extra configuration lines for the `real_server` block of this test case.
    real_server: &'static str,
    transport: &'static str,
    /// The actions of the scripted server, separated by ` | `; see `guest.py`. For a file or script check,
    /// the content of the file.
    script: String,
    expected: Outcome,
    keepalived: Keepalived,
}

impl Case {
    fn new(checker: &'static str, options: &str, transport: &'static str, script: &str) -> Self {
        let (options, script) = (options.to_owned(), script.to_owned());
        Self {
            checker,
            options,
            real_server: "",
            transport,
            script,
            expected: Outcome::PASS,
            keepalived: Keepalived::Same,
        }
    }

    pub(crate) fn tcp(checker: &'static str, options: &str, script: &str) -> Self {
        Self::new(checker, options, "tcp", script)
    }

    pub(crate) fn udp(checker: &'static str, options: &str, script: &str) -> Self {
        Self::new(checker, options, "udp", script)
    }

    pub(crate) fn ping(options: &str, script: &str) -> Self {
        Self::new("PING_CHECK", options, "icmp", script)
    }

    pub(crate) fn file(checker: &'static str, options: &str, content: &str) -> Self {
        Self::new(checker, options, "file", content)
    }

    /// Creates a case that must fail because no server listens at the `connect_ip` in `options`.
    pub(crate) fn without_server(checker: &'static str, options: &str) -> Self {
        Self::new(checker, options, "none", "").fails()
    }

    pub(crate) fn in_real_server(self, real_server: &'static str) -> Self {
        Self { real_server, ..self }
    }

    pub(crate) fn expects(self, expected: Outcome) -> Self {
        Self { expected, ..self }
    }

    pub(crate) fn fails(self) -> Self {
        self.expects(Outcome::Fail)
    }

    pub(crate) fn passes_if(self, passes: bool) -> Self {
        if passes { self } else { self.fails() }
    }

    /// Declares that keepalived may mark this server as down although vrrpd keeps it up.
    pub(crate) fn lenient(self) -> Self {
        assert_ne!(self.expected, Outcome::Fail, "{self}");
        Self { keepalived: Keepalived::Stricter, ..self }
    }

    /// Declares that keepalived intentionally has a different `outcome`, explained in
    /// `docs/reference/differences.md` under `title`.
    pub(crate) fn unlike_keepalived(self, outcome: Outcome, title: &'static str) -> Self {
        Self { keepalived: Keepalived::Exception(outcome, title), ..self }
    }

    pub(crate) fn expected(&self) -> Outcome {
        self.expected
    }

    pub(crate) fn expected_of_keepalived(&self) -> Option<Outcome> {
        match self.keepalived {
            Keepalived::Same => Some(self.expected),
            Keepalived::Stricter => None,
            Keepalived::Exception(outcome, _) => Some(outcome),
        }
    }

    pub(crate) fn exception(&self) -> Option<&'static str> {
        match self.keepalived {
            Keepalived::Exception(_, title) => Some(title),
            Keepalived::Same | Keepalived::Stricter => None,
        }
    }

    pub(crate) fn uses_regex(&self) -> bool {
        self.options.contains("regex")
    }

    /// Returns the `virtual_server` block for this case, with `;` for line breaks. The default timeout is
    /// long, so that a loaded machine changes no result; cases that test timeouts set their own.
    pub(crate) fn configuration(&self, number: u16) -> String {
        let Self { checker, options, real_server, .. } = self;
        let [high, low] = number.to_be_bytes();
        let mut text = String::new();
        let subject = match (*checker, self.transport) {
            ("FILE_CHECK", _) => {
                text += &format!("track_file file{number} {{; file /run/{number}; }};");
                format!("track_file file{number}")
            }
            ("MISC_CHECK", _) => format!("misc_path /run/{number}"),
            (_, "icmp") => format!("retry 0; connect_ip 127.1.{high}.{low}"),
            (_, "none") => "retry 0".to_owned(),
            _ => format!("retry 0; connect_ip 127.0.0.1; connect_port {number}"),
        };
        text += &format!(
            "virtual_server 10.0.0.1 {number} {{; lb_algo rr; lb_kind NAT; protocol TCP; virtualhost service.test;\
             delay_loop 600; warmup 4; connect_timeout 40;"
        );
        for (address, alpha) in [("192.0.2.1", ""), ("192.0.2.2", "alpha")] {
            text += &format!(
                "real_server {address} 80 {{; weight {WEIGHT}; {alpha}; {real_server}; {checker} {{; {subject}; {options}; }}; }};"
            );
        }
        text + "};"
    }

    /// Returns the line that tells `guest.py`, which runs in the test VM, how to set up the server for this test case.
    pub(crate) fn server(&self, number: u16, wait: bool) -> String {
        format!("{number}\t{}\t{}\t{}\n", self.transport, if wait { "wait" } else { "skip" }, self.script)
    }
}

impl fmt::Display for Case {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} {{ {} }} against `{}`", self.checker, self.options, self.script)
    }
}
