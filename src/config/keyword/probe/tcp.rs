//! `probe tcp`: the address, and the options `send` and `expect`.

use vrrpd_model::config::{ExchangeProbe, Probe, ProbeEndpoint};
use vrrpd_model::text::nearest;

use super::arguments::{Arguments, invalid, mistyped};
use super::endpoint::{self, Written};
use crate::invalid_probe::InvalidProbe;
use crate::keyword::line::Rejected;

const OPTIONS: [&str; 2] = ["send", "expect"];

pub(super) fn parse(arguments: &mut Arguments) -> Result<Probe, Rejected> {
    let mut probe = ExchangeProbe { endpoint: server(arguments)?, send: None, expect: None };
    while let Some(option) = arguments.optional()? {
        let text = match &*option {
            "send" => &mut probe.send,
            "expect" => &mut probe.expect,
            // The word may be a part of the text, and a password.
            _ if probe.send.is_some() => return Err(invalid(&option, InvalidProbe::AfterSend)),
            "contains" => {
                return Err(mistyped(&option, InvalidProbe::Surplus(option.to_string()), Some("expect")));
            }
            other => {
                return Err(mistyped(
                    &option,
                    InvalidProbe::Surplus(other.to_owned()),
                    nearest(other, OPTIONS),
                ));
            }
        };
        if text.replace(arguments.value(&option)?.to_string()).is_some() {
            return Err(invalid(&option, InvalidProbe::Repeated(option.to_string())));
        }
    }

    let has_options = probe.send.is_some() || probe.expect.is_some();
    Ok(if has_options { Probe::Exchange(probe) } else { Probe::Tcp(probe.endpoint) })
}

fn server(arguments: &mut Arguments) -> Result<ProbeEndpoint, Rejected> {
    let word = arguments.required("ADDRESS:PORT after `tcp`")?;
    let written = Written::split(&word, &word);
    if written.is_bare_ipv6() {
        return Err(written.without_brackets());
    }
    let host = written.reachable_host()?;
    let Some(port) = written.port()? else {
        // `virtual_server` and `real_server` separate the port with a space.
        let suggestion = arguments.peek().and_then(endpoint::port).map(|port| format!("{}:{port}", &*word));
        return Err(mistyped(&word, InvalidProbe::NoPort(word.to_string()), suggestion));
    };
    Ok(ProbeEndpoint { host, port })
}
