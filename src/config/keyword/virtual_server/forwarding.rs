//! Parses a forwarding method, `NAT|DR|TUN`, with its tunnel options.

use vrrpd_model::config::virtual_server::{Checksum, Forwarding, Tunnel};

use crate::keyword::line::{Line, Rejected, expected, number};

/// The syntax of a forwarding method, for the documentation.
pub(super) const USAGE: &str = "NAT|DR|TUN [type ipip|gue|gre] [port <port>] [nocsum|csum|remcsum]";

/// Parses a forwarding method. The tunnel options are validated even if the method is not `TUN`.
pub(super) fn forwarding(line: &Line<'_, '_>) -> Result<Forwarding, Rejected> {
    // A missing method is reported first, then invalid tunnel options, then an unknown method.
    line.first()?;
    let tunnel = Forwarding::Tunnel(tunnel(line)?);
    let methods = [("NAT", Forwarding::Nat), ("DR", Forwarding::Direct), ("TUN", tunnel)];
    line.choice(&methods, "NAT, DR or TUN")
}

fn tunnel(line: &Line<'_, '_>) -> Result<Tunnel, Rejected> {
    let (mut kind, mut port, mut checksum) = ("ipip", None, Checksum::None);
    let mut words = line.arguments().iter().skip(1);
    while let Some(word) = words.next() {
        match &**word {
            "type" => {
                let value = words.next().ok_or_else(|| line.missing("ipip, gue or gre after `type`"))?;
                if !matches!(&**value, "ipip" | "gue" | "gre") {
                    return Err(expected(value, "ipip, gue or gre"));
                }
                kind = value;
            }
            "port" => {
                let value = words.next().ok_or_else(|| line.missing("a port after `port`"))?;
                port = Some(number(value, 1, 65_535)?);
            }
            "nocsum" => checksum = Checksum::None,
            "csum" => checksum = Checksum::Full,
            "remcsum" => checksum = Checksum::Remote,
            _ => return Err(line.unknown_option(word)),
        }
    }
    match (kind, port, checksum) {
        ("gue", Some(port), _) => Ok(Tunnel::Gue { port, checksum }),
        ("gre", None, Checksum::None | Checksum::Full) => Ok(Tunnel::Gre { checksum }),
        ("ipip", None, Checksum::None) => Ok(Tunnel::Ipip),
        _ => {
            let word = line.arguments().get(1).unwrap_or(line.first()?);
            Err(expected(
                word,
                "valid tunnel options (only gue has a port and needs one, ipip has no checksum, gre has \
                 no remcsum)",
            ))
        }
    }
}
