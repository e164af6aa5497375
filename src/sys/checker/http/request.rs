//! Builds the HTTP request, which is byte for byte the same as keepalived's.

use std::net::SocketAddr;

use vrrpd_model::config::virtual_server::HttpProtocol;
use vrrpd_model::units::any_bytes::bytes_of;
use vrrpd_proto::balancer::{HttpProbe, Target};

pub(super) fn request(probe: &HttpProbe, target: &Target) -> Vec<u8> {
    let (version, close) = match probe.protocol {
        HttpProtocol::V1_0 => ("1.0", ""),
        HttpProtocol::V1_0Close => ("1.0", "Connection: close\r\n"),
        HttpProtocol::V1_1 => ("1.1", "Connection: close\r\n"),
    };
    let itself = SocketAddr::new(target.address, target.port).to_string();
    let host = probe.virtualhost.as_deref().unwrap_or(&itself);
    let between = format!(" HTTP/{version}\r\nUser-Agent: KeepAliveClient\r\n{close}Host: ");
    [b"GET ", &*bytes_of(&probe.url.path), between.as_bytes(), &bytes_of(host), b"\r\n\r\n"].concat()
}
