//! `probe ping ADDRESS... [dev INTERFACE]`.

use vrrpd_model::config::{PingProbe, ProbeHost};
use vrrpd_model::text::nearest;
use vrrpd_model::units::IfName;

use super::arguments::{Arguments, invalid, mistyped};
use super::endpoint::{self, Written};
use crate::invalid_probe::InvalidProbe;
use crate::keyword::line::Rejected;
use crate::text::Word;

/// Parses the arguments of `ping`.
pub(super) fn parse(arguments: &mut Arguments) -> Result<PingProbe, Rejected> {
    let mut addresses = Vec::new();
    let mut interface = None;
    while let Some(word) = arguments.optional()? {
        match &*word {
            "dev" if interface.is_some() => {
                return Err(invalid(&word, InvalidProbe::Repeated(word.to_string())));
            }
            "dev" => {
                let name = arguments.value(&word)?;
                interface = Some(endpoint::interface(&name, &name)?);
            }
            _ => addresses.push(word),
        }
    }
    if addresses.is_empty() {
        return Err(arguments.missing("an address after `ping`"));
    }
    let hosts = addresses.iter().map(|word| host(word, interface.as_ref())).collect::<Result<_, _>>()?;
    Ok(PingProbe { hosts, interface })
}

/// Parses one address. `device` is the value of `dev`, which is also the interface of a link-local address.
fn host(word: &Word, device: Option<&IfName>) -> Result<ProbeHost, Rejected> {
    if nearest(word, ["dev", "device", "interface", "bind_if"]).is_some() || &**word == "-I" {
        return Err(mistyped(word, InvalidProbe::Address(word.to_string()), Some("dev")));
    }
    let written = Written::split(word, word);
    let host = if device.is_some() { written.host()? } else { written.reachable_host()? };
    if written.port()?.is_some() {
        return Err(invalid(word, InvalidProbe::NeedlessPort(word.to_string())));
    }
    if host.zone().zip(device).is_some_and(|(zone, device)| zone != device) {
        return Err(invalid(word, InvalidProbe::OtherInterface(word.to_string())));
    }
    Ok(host)
}
