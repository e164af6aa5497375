//! Questions within TLS to a server that has to prove who it is. `SSL_GET` asks for no proof, since it tells no secrets.

use std::ffi::CString;
use std::io;
use std::net::IpAddr;

use vrrpd_model::config::TlsClient;

use super::libraries::{Progress, TlsContext, TlsSession};

/// Whom to trust, and what to show. It needs no file any more.
#[derive(Debug)]
pub struct Verified(TlsContext);

impl Verified {
    /// Servers have to be known to the authorities of `ca`, or without one to those that this host trusts.
    ///
    /// # Errors
    /// What is wrong with which file, or which library is missing.
    pub fn new(files: &TlsClient) -> Result<Self, String> {
        TlsContext::verifying(files).map(Self)
    }

    /// Sends `words` and returns the whole response. The certificate must be valid for `server`, an IP address or a host name;
    /// a host name is also sent as SNI. `exchange` sends its argument and returns the next bytes received, or none at the end.
    ///
    /// # Errors
    /// Why there is no answer, or none that counts.
    pub fn ask(
        &self,
        server: &str,
        words: &[u8],
        exchange: &mut dyn FnMut(&[u8]) -> io::Result<Vec<u8>>,
    ) -> Result<Vec<u8>, String> {
        let is_name = server.parse::<IpAddr>().is_err();
        let identity = CString::new(server).map_err(|error| error.to_string())?;
        let mut session = TlsSession::new(&self.0, is_name.then_some(&*identity))?;
        let is_set = if is_name { session.expect_host(&identity) } else { session.expect(&identity) };
        if !is_set {
            return Err(format!("OpenSSL cannot verify a certificate for {server}"));
        }
        let tls = |why: String| format!("TLS: {why}");
        while session.handshake().map_err(|why| tls(session.distrust().unwrap_or(why)))? == Progress::Wait {
            let heard = exchange(&session.outgoing()).map_err(|error| error.to_string())?;
            if heard.is_empty() {
                return Err("closed the connection before TLS began".to_owned());
            }
            session.receive(&heard);
        }
        session.write(words).map_err(tls)?;
        let (mut answer, mut piece) = (Vec::new(), vec![0; 16 * 1024]);
        loop {
            match session.read(&mut piece).map_err(tls)? {
                Progress::Done(length) => answer.extend(piece.get(..length).unwrap_or_default()),
                Progress::End => return Ok(answer),
                Progress::Wait => {
                    let heard = exchange(&session.outgoing()).map_err(|error| error.to_string())?;
                    if heard.is_empty() {
                        return Ok(answer);
                    }
                    session.receive(&heard);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead as _, BufReader, Read as _, Write as _};
    use std::net::TcpStream;
    use std::process::{Command, Stdio};

    use super::*;

    #[test]
    fn only_who_proves_to_have_the_address_is_told_anything() {
        let folder = tempfile::tempdir().unwrap();
        let openssl = |words: &str| {
            let mut command = Command::new("openssl");
            command.args(words.split(' ')).current_dir(&folder).stderr(Stdio::null());
            command
        };
        for (name, address) in
            [("right", "IP:127.0.0.1"), ("wrong", "IP:127.0.0.2"), ("named", "DNS:etcd.test")]
        {
            let make = format!(
                "req -x509 -newkey rsa:2048 -nodes -keyout {name}.key -out {name} -subj /CN=store -addext subjectAltName={address}"
            );
            assert!(openssl(&make).status().expect("openssl is installed").success());
        }
        for (server_name, shown, ca, why) in [
            ("127.0.0.1", "right", Some("right"), None),
            ("127.0.0.1", "right", Some("wrong"), Some("self-signed certificate")),
            ("127.0.0.1", "right", None, Some("self-signed certificate")),
            ("127.0.0.1", "wrong", Some("wrong"), Some("IP address mismatch")),
            // The server presents the certificate `named` only to a client that sends its name as SNI.
            ("etcd.test", "right", Some("named"), None),
            ("other.test", "right", Some("right"), Some("hostname mismatch")),
        ] {
            let serve = format!(
                "s_server -accept 127.0.0.1:0 -www -cert {shown} -key {shown}.key -servername etcd.test -cert2 named \
                 -key2 named.key"
            );
            let mut server = openssl(&serve).stdout(Stdio::piped()).spawn().unwrap();
            let mut lines = BufReader::new(server.stdout.take().unwrap()).lines();
            let address = lines.find_map(|line| Some(line.unwrap().strip_prefix("ACCEPT ")?.to_owned()));
            let mut stream = TcpStream::connect(address.unwrap()).unwrap();
            let ca = ca.map(|name| folder.path().join(name).display().to_string());
            let verified = Verified::new(&TlsClient { ca, ..TlsClient::default() }).unwrap();
            let mut sent = Vec::new();
            let heard = verified.ask(server_name, b"GET / HTTP/1.0\r\n\r\n", &mut |words| {
                sent.extend_from_slice(words);
                stream.write_all(words)?;
                let mut part = vec![0; 4096];
                let count = stream.read(&mut part)?;
                part.truncate(count);
                Ok(part)
            });
            server.kill().and_then(|()| server.wait()).unwrap();
            match (heard, why) {
                (Ok(page), None) => assert!(String::from_utf8_lossy(&page).contains("Cipher")),
                (Err(told), Some(why)) => {
                    assert!(told.starts_with("TLS: its certificate does not count: "), "{told}");
                    assert!(told.contains(why), "{told}");
                }
                (heard, why) => panic!("{heard:?}, not {why:?}"),
            }
        }
    }
}
