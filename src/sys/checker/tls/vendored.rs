//! Adapts the vendored OpenSSL to the host. Unlike a distribution's library, it has `/usr/local/ssl` compiled in as the
//! place of its configuration and trust store, and it may be much newer than the host's.

use std::env;
use std::path::{Path, PathBuf};

use openssl::ssl::SslContextBuilder;
use openssl_probe::{ENV_CERT_DIR, ENV_CERT_FILE};

/// Whether this build contains its own OpenSSL.
pub(super) const IS_USED: bool = cfg!(feature = "vendored");

/// Initializes OpenSSL without `openssl.cnf`; only the first call has an effect. That file can load modules,
/// `/usr/local` is not always reserved for root, and a file in `OPENSSL_CONF` is written for another library.
#[allow(unsafe_code)]
pub(super) fn init_without_config() {
    const OPENSSL_INIT_NO_LOAD_CONFIG: u64 = 0x80;
    let options = OPENSSL_INIT_NO_LOAD_CONFIG | openssl_sys::OPENSSL_INIT_NO_ATEXIT;
    // SAFETY: the function is thread-safe and accepts null settings. After a failure, no context can be created.
    unsafe { openssl_sys::OPENSSL_init_ssl(options, std::ptr::null()) };
}

/// Offers the post-quantum key exchange only on the server's request. Its key share makes the ClientHello longer than
/// one TCP segment, which some old servers and load balancers reject.
pub(super) fn keep_client_hello_small(context: &mut SslContextBuilder) {
    const GROUPS: &str = "X25519:P-256:X448:P-521:P-384:ffdhe2048:ffdhe3072:ffdhe4096:ffdhe6144:ffdhe8192:\
                          X25519MLKEM768";
    // `OPENSSL_NO_VENDOR` may select an older library. It rejects the last name, and its default is already small.
    let _ = context.set_groups_list(GROUPS);
}

/// Trusts the host's CA certificates. As in OpenSSL, `SSL_CERT_FILE` replaces the bundle, `SSL_CERT_DIR` replaces the
/// directories, and an unusable one of them only adds no certificates.
pub(super) fn load_trust_store(context: &mut SslContextBuilder) {
    let bundle = env::var_os(ENV_CERT_FILE).map(PathBuf::from).or_else(|| openssl_probe::probe().cert_file);
    let directories: Vec<PathBuf> = match env::var_os(ENV_CERT_DIR) {
        Some(list) => env::split_paths(&list).collect(),
        None => openssl_probe::candidate_cert_dirs().map(Path::to_owned).collect(),
    };
    // The openssl crate panics on a path that is not UTF-8.
    let is_text = |path: &PathBuf| path.to_str().is_some();
    if let Some(bundle) = bundle.filter(is_text) {
        let _ = context.set_ca_file(bundle);
    }
    for directory in directories.into_iter().filter(is_text) {
        let _ = context.load_verify_locations(None, Some(&directory));
    }
}
