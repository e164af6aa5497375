//! The keyword tables of `virtual_server`, `virtual_server_group` and their nested blocks, with one file per
//! block.

mod bfd_check;
mod checker;
mod dns_check;
mod file_check;
mod forwarding;
mod group;
mod http_get;
mod misc_check;
mod real_server;
mod server;
mod shared;
mod smtp_check;
mod ssl;
mod tcp_check;
mod udp_check;
mod url;

pub(super) use self::group::group;
pub(super) use self::server::{VIRTUAL_SERVER, open};
pub(super) use self::ssl::{SSL, ssl};
use super::table::Declaration;

/// Lists the keywords of all virtual server blocks.
pub(super) fn declarations() -> Vec<Declaration> {
    [
        VIRTUAL_SERVER.declarations(),
        real_server::REAL_SERVER.declarations(),
        tcp_check::TCP_CHECK.declarations(),
        tcp_check::PING_CHECK.declarations(),
        udp_check::UDP_CHECK.declarations(),
        dns_check::DNS_CHECK.declarations(),
        smtp_check::SMTP_CHECK.declarations(),
        smtp_check::HOST.declarations(),
        http_get::HTTP_GET.declarations(),
        http_get::SSL_GET.declarations(),
        url::HTTP_URL.declarations(),
        url::SSL_URL.declarations(),
        misc_check::MISC_CHECK.declarations(),
        file_check::FILE_CHECK.declarations(),
        bfd_check::BFD_CHECK.declarations(),
        SSL.declarations(),
    ]
    .concat()
}

/// Returns the path of the block, `virtual_server` or its nested `real_server`, in which a keyword is valid.
pub(super) fn block_of_keyword(word: &str) -> Option<&'static str> {
    let tables = [
        (VIRTUAL_SERVER.contains(word), "virtual_server"),
        (real_server::REAL_SERVER.contains(word), "virtual_server/real_server"),
    ];
    tables.into_iter().find(|(contains, _)| *contains).map(|(_, block)| block)
}
