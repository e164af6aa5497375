//! Bindings to OpenSSL and PCRE2, which are loaded with `dlopen` when a check first needs them. Builds need
//! no headers, and hosts without such checks need no library. All `unsafe` code of the health checks is in
//! this file.

#![allow(unsafe_code)]

use std::ffi::{CStr, CString, NulError, c_char, c_int, c_long, c_void};
use std::io;
use std::mem::transmute;
use std::net::IpAddr;
use std::ptr::{NonNull, null_mut};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use tracing::error;
use vrrpd_model::config::TlsClient;
use vrrpd_model::units::any_bytes::bytes_of;

/// A shared library that cannot be loaded, with the Debian package that provides it.
#[derive(Clone, Copy, Debug, thiserror::Error)]
#[error("cannot load {file} (Debian: {package})")]
pub struct MissingLibrary {
    file: &'static str,
    package: &'static str,
}

/// Why a TLS client could not be set up, or why its connection failed.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    #[error(transparent)]
    Library(#[from] MissingLibrary),
    /// OpenSSL could not allocate a context or a session.
    #[error("OpenSSL cannot allocate a TLS context")]
    Allocation,
    /// A path, password or server name contains a NUL byte.
    #[error(transparent)]
    Nul(#[from] NulError),
    /// The CA, certificate or key file cannot be loaded.
    #[error("cannot load the {kind} {path}: {reason}")]
    File { kind: &'static str, path: String, reason: String },
    /// OpenSSL does not accept this host name or address as the identity to verify.
    #[error("OpenSSL cannot verify a certificate for {0}")]
    ServerName(String),
    /// The TLS handshake or a TLS record failed; contains OpenSSL's error text.
    #[error("TLS: {0}")]
    Protocol(String),
    /// The server's certificate failed verification; contains OpenSSL's error text.
    #[error("TLS: certificate verification failed: {0}")]
    Certificate(String),
    #[error("closed the connection during the TLS handshake")]
    ClosedInHandshake,
    /// The connection that carries the TLS session failed.
    #[error(transparent)]
    Transport(#[from] io::Error),
}

type Pointer = *mut c_void;
/// The callback that PCRE2 calls between matching steps. A nonzero result aborts the search.
type Callout = unsafe extern "C" fn(Pointer, Pointer) -> c_int;

/// Declares a struct of function pointers into a shared library. The soname `$file` fixes the ABI, and
/// `$keyword` is the configuration keyword that needs the library.
macro_rules! library {
    ($library:ident, $file:literal, $package:literal, $keyword:literal, { $($name:ident($($argument:ty),*) -> $result:ty;)* }) => {
        #[allow(non_snake_case)]
        #[derive(Debug)]
        struct $library {
            $($name: unsafe extern "C" fn($($argument),*) -> $result,)*
        }

        #[allow(non_snake_case)]
        impl $library {
            /// Loads the library. The error names the package to install, and is logged once.
            fn loaded() -> Result<&'static Self, MissingLibrary> {
                static IS_LOGGED: AtomicBool = AtomicBool::new(false);
                Self::load().inspect_err(|why| {
                    if !IS_LOGGED.swap(true, Ordering::Relaxed) {
                        error!("{}: {why}; {}", $keyword, CONSEQUENCE);
                    }
                })
            }

            /// Loads the library without logging a failure.
            fn load() -> Result<&'static Self, MissingLibrary> {
                static LOADED: OnceLock<$library> = OnceLock::new();
                if let Some(loaded) = LOADED.get() {
                    return Ok(loaded);
                }
                let missing = MissingLibrary { file: $file, package: $package };
                $(let $name = function($file, stringify!($name)).ok_or(missing)?;)*
                // SAFETY: these are the signatures that the manual documents for this version of the library.
                let found = unsafe {
                    Self {$(
                        $name: transmute::<Pointer, unsafe extern "C" fn($($argument),*) -> $result>($name.as_ptr()),
                    )*}
                };
                Ok(LOADED.get_or_init(|| found))
            }
        }
    };
}

/// The part of the error message that explains the effect of a missing library. Health checks have no result
/// then, since failing them would take all real servers down at once.
const CONSEQUENCE: &str =
    "these health checks cannot run until it is installed, and their real servers keep their current state";

library!(OpenSsl, "libssl.so.3", "libssl3 or libssl3t64", "SSL_GET", {
    TLS_client_method() -> Pointer;
    SSL_CTX_new(Pointer) -> Pointer;
    SSL_CTX_free(Pointer) -> ();
    SSL_CTX_ctrl(Pointer, c_int, c_long, Pointer) -> c_long;
    SSL_CTX_set_options(Pointer, u64) -> u64;
    SSL_CTX_set_cipher_list(Pointer, *const c_char) -> c_int;
    SSL_CTX_set_verify(Pointer, c_int, Pointer) -> ();
    SSL_CTX_set_default_verify_paths(Pointer) -> c_int;
    SSL_CTX_set_default_passwd_cb_userdata(Pointer, *const c_char) -> ();
    SSL_CTX_load_verify_locations(Pointer, *const c_char, *const c_char) -> c_int;
    SSL_CTX_use_certificate_chain_file(Pointer, *const c_char) -> c_int;
    SSL_CTX_use_PrivateKey_file(Pointer, *const c_char, c_int) -> c_int;
    SSL_new(Pointer) -> Pointer;
    SSL_free(Pointer) -> ();
    SSL_ctrl(Pointer, c_int, c_long, *const c_char) -> c_long;
    SSL_set_connect_state(Pointer) -> ();
    SSL_set_bio(Pointer, Pointer, Pointer) -> ();
    SSL_do_handshake(Pointer) -> c_int;
    SSL_read(Pointer, *mut u8, c_int) -> c_int;
    SSL_write(Pointer, *const u8, c_int) -> c_int;
    SSL_shutdown(Pointer) -> c_int;
    SSL_get_error(Pointer, c_int) -> c_int;
    SSL_get0_param(Pointer) -> Pointer;
    SSL_get_verify_result(Pointer) -> c_long;
    X509_VERIFY_PARAM_set1_ip_asc(Pointer, *const c_char) -> c_int;
    X509_VERIFY_PARAM_set1_host(Pointer, *const c_char, usize) -> c_int;
    X509_VERIFY_PARAM_set_flags(Pointer, std::ffi::c_ulong) -> c_int;
    X509_verify_cert_error_string(c_long) -> *const c_char;
    BIO_s_mem() -> Pointer;
    BIO_new(Pointer) -> Pointer;
    BIO_free(Pointer) -> c_int;
    BIO_read(Pointer, *mut u8, c_int) -> c_int;
    BIO_write(Pointer, *const u8, c_int) -> c_int;
    ERR_clear_error() -> ();
    ERR_get_error() -> std::ffi::c_ulong;
    ERR_reason_error_string(std::ffi::c_ulong) -> *const c_char;
});

library!(Pcre2, "libpcre2-8.so.0", "libpcre2-8-0", "regex", {
    pcre2_compile_8(*const u8, usize, u32, *mut c_int, *mut usize, Pointer) -> Pointer;
    pcre2_code_free_8(Pointer) -> ();
    pcre2_match_data_create_from_pattern_8(Pointer, Pointer) -> Pointer;
    pcre2_match_data_free_8(Pointer) -> ();
    pcre2_match_context_create_8(Pointer) -> Pointer;
    pcre2_match_context_free_8(Pointer) -> ();
    pcre2_set_heap_limit_8(Pointer, u32) -> c_int;
    pcre2_set_offset_limit_8(Pointer, usize) -> c_int;
    pcre2_set_callout_8(Pointer, Callout, Pointer) -> c_int;
    pcre2_match_8(Pointer, *const u8, usize, usize, u32, Pointer, Pointer) -> c_int;
    pcre2_get_error_message_8(c_int, *mut u8, usize) -> c_int;
});

/// Resolves a function in a shared library, which stays loaded for the life of the process.
fn function(file: &str, name: &str) -> Option<NonNull<c_void>> {
    let (file, name) = (CString::new(file).ok()?, CString::new(name).ok()?);
    // SAFETY: both strings are NUL-terminated, and loading either library only initializes it.
    NonNull::new(unsafe {
        let library = libc::dlopen(file.as_ptr(), libc::RTLD_NOW | libc::RTLD_LOCAL);
        if library.is_null() { null_mut() } else { libc::dlsym(library, name.as_ptr()) }
    })
}

/// Loads OpenSSL for a caller that reports a failure itself.
pub(super) fn load_openssl() -> Result<(), MissingLibrary> {
    OpenSsl::load().map(drop)
}

/// An OpenSSL client context (`SSL_CTX`), shared by TLS sessions.
#[derive(Debug)]
pub(super) struct TlsContext {
    library: &'static OpenSsl,
    context: Pointer,
}

// SAFETY: OpenSSL reference-counts a context and lets several threads create sessions from it. The context is
// not modified after construction.
unsafe impl Send for TlsContext {}
// SAFETY: as for `Send`.
unsafe impl Sync for TlsContext {}

impl TlsContext {
    const SET_MIN_PROTO_VERSION: c_int = 123;
    const LEGACY_SERVER_CONNECT: u64 = 1 << 2;
    const PEM: c_int = 1;
    /// OpenSSL cipher list for health checks. It allows weak ciphers, since checks must reach old servers and send no
    /// secrets.
    const CIPHERS: &CStr = c"DEFAULT:@SECLEVEL=0";

    /// Creates a TLS client context that accepts any server certificate, as keepalived does. It may block while it
    /// reads the configured certificate and key files.
    pub(super) fn new(client: &TlsClient) -> Result<Self, TlsError> {
        let this = Self::allocate()?;
        let Self { library, context } = this;
        // SAFETY: the context is valid.
        unsafe {
            (library.SSL_CTX_ctrl)(context, Self::SET_MIN_PROTO_VERSION, 0, null_mut());
            (library.SSL_CTX_set_options)(context, Self::LEGACY_SERVER_CONNECT);
            (library.SSL_CTX_set_cipher_list)(context, Self::CIPHERS.as_ptr());
        }
        this.load(client)?;
        Ok(this)
    }

    /// Creates a TLS client context that verifies the server with the configured CA, or else with the host's trust
    /// store.
    pub(super) fn verifying(client: &TlsClient) -> Result<Self, TlsError> {
        const TLS_1_2: c_long = 0x303;
        const VERIFY_PEER: c_int = 1;
        let this = Self::allocate()?;
        let Self { library, context } = this;
        // SAFETY: the context is valid, and a null callback selects OpenSSL's own verification.
        unsafe {
            (library.SSL_CTX_ctrl)(context, Self::SET_MIN_PROTO_VERSION, TLS_1_2, null_mut());
            (library.SSL_CTX_set_verify)(context, VERIFY_PEER, null_mut());
            if client.ca.is_none() {
                (library.SSL_CTX_set_default_verify_paths)(context);
            }
        }
        this.load(client)?;
        Ok(this)
    }

    fn allocate() -> Result<Self, TlsError> {
        let library = OpenSsl::loaded()?;
        // SAFETY: the calls take no pointers of ours, and the result is checked for null before use.
        let context = unsafe { (library.SSL_CTX_new)((library.TLS_client_method)()) };
        if context.is_null() {
            return Err(TlsError::Allocation);
        }
        Ok(Self { library, context })
    }

    fn load(&self, client: &TlsClient) -> Result<(), TlsError> {
        let Self { library, context } = *self;
        let password = CString::new(&*bytes_of(client.password.as_deref().unwrap_or_default()))?;
        // SAFETY: every string is NUL-terminated and outlives its use by the library. Without a password,
        // OpenSSL would prompt on the terminal.
        unsafe { (library.SSL_CTX_set_default_passwd_cb_userdata)(context, password.as_ptr()) };
        let load = |kind, path: &Option<String>, call: &dyn Fn(*const c_char) -> c_int| {
            let Some(path) = path else { return Ok(()) };
            let name = CString::new(&*bytes_of(path))?;
            // SAFETY: the error queue is thread-local, and this thread does nothing else in between.
            unsafe { (library.ERR_clear_error)() };
            match call(name.as_ptr()) {
                1 => Ok(()),
                _ => Err(TlsError::File { kind, path: path.clone(), reason: last_error(library) }),
            }
        };
        // SAFETY: the context is valid, and `load` passes a NUL-terminated string that outlives the call.
        let loaded = unsafe {
            let ca = |name| (library.SSL_CTX_load_verify_locations)(context, name, null_mut());
            let certificate = |name| (library.SSL_CTX_use_certificate_chain_file)(context, name);
            let key = |name| (library.SSL_CTX_use_PrivateKey_file)(context, name, Self::PEM);
            load("ca", &client.ca, &ca)
                .and_then(|()| load("certificate", &client.certificate, &certificate))
                .and_then(|()| load("key", &client.key, &key))
        };
        // SAFETY: this clears the pointer to the password before the string is dropped.
        unsafe { (library.SSL_CTX_set_default_passwd_cb_userdata)(context, null_mut()) };
        loaded
    }
}

impl Drop for TlsContext {
    fn drop(&mut self) {
        // SAFETY: sessions hold their own reference to the context.
        unsafe { (self.library.SSL_CTX_free)(self.context) };
    }
}

/// The reason for this thread's oldest queued OpenSSL error.
fn last_error(library: &OpenSsl) -> String {
    // SAFETY: the reason string is static.
    unsafe {
        let reason = (library.ERR_reason_error_string)((library.ERR_get_error)());
        if reason.is_null() {
            "error".to_owned()
        } else {
            CStr::from_ptr(reason).to_string_lossy().into_owned()
        }
    }
}

/// The client side of a TLS connection, which reads and writes memory buffers instead of a socket.
#[derive(Debug)]
pub(super) struct TlsSession {
    library: &'static OpenSsl,
    ssl: Pointer,
    /// The memory BIOs for received and for outgoing bytes; `ssl` owns both.
    received: Pointer,
    outgoing: Pointer,
}

// SAFETY: OpenSSL lets any one thread at a time use a session, and the type is not `Sync`.
unsafe impl Send for TlsSession {}

/// The result of one TLS operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Progress {
    /// The TLS operation has completed. For a read or write, the value is the number of bytes transferred.
    Done(usize),
    /// The TLS operation needs more data from the server.
    Wait,
    /// The server has sent `close_notify`.
    End,
}

impl TlsSession {
    const SET_TLSEXT_HOSTNAME: c_int = 55;
    const WANT_READ: c_int = 2;
    const ZERO_RETURN: c_int = 6;

    /// Creates a session that sends `name`, if given, as SNI.
    pub(super) fn new(context: &TlsContext, name: Option<&CStr>) -> Result<Self, TlsError> {
        let library = context.library;
        // SAFETY: every pointer comes from the library and is checked for null before use. The session holds
        // a reference to the context and takes ownership of both BIOs.
        unsafe {
            let ssl = (library.SSL_new)(context.context);
            let [received, outgoing] = [(); 2].map(|()| (library.BIO_new)((library.BIO_s_mem)()));
            if [ssl, received, outgoing].contains(&null_mut()) {
                (library.SSL_free)(ssl);
                (library.BIO_free)(received);
                (library.BIO_free)(outgoing);
                return Err(TlsError::Allocation);
            }
            (library.SSL_set_bio)(ssl, received, outgoing);
            (library.SSL_set_connect_state)(ssl);
            if let Some(name) = name {
                (library.SSL_ctrl)(ssl, Self::SET_TLSEXT_HOSTNAME, 0, name.as_ptr());
            }
            Ok(Self { library, ssl, received, outgoing })
        }
    }

    /// Requires a certificate for `server`, an IP address or a host name.
    pub(super) fn expect_server(&self, server: &str) -> Result<(), TlsError> {
        let identity = CString::new(server)?;
        let is_address = server.parse::<IpAddr>().is_ok();
        let is_set = if is_address { self.expect_address(&identity) } else { self.expect_host(&identity) };
        if is_set { Ok(()) } else { Err(TlsError::ServerName(server.to_owned())) }
    }

    /// Trusts every certificate in the CA file, including one that is not a self-signed root.
    pub(super) fn allow_partial_chain(&self) {
        const PARTIAL_CHAIN: std::ffi::c_ulong = 0x8_0000;
        let Self { library, ssl, .. } = *self;
        // SAFETY: the session is valid.
        unsafe { (library.X509_VERIFY_PARAM_set_flags)((library.SSL_get0_param)(ssl), PARTIAL_CHAIN) };
    }

    /// Requires a certificate for this IP address. Returns whether OpenSSL accepts the address.
    fn expect_address(&self, address: &CStr) -> bool {
        let Self { library, ssl, .. } = *self;
        // SAFETY: the session is valid and copies the string.
        unsafe {
            (library.X509_VERIFY_PARAM_set1_ip_asc)((library.SSL_get0_param)(ssl), address.as_ptr()) == 1
        }
    }

    /// Requires a certificate for this host name. Returns whether OpenSSL accepts the name.
    fn expect_host(&self, name: &CStr) -> bool {
        let Self { library, ssl, .. } = *self;
        // SAFETY: the session is valid and copies the name. Length 0 means that the name is NUL-terminated.
        unsafe { (library.X509_VERIFY_PARAM_set1_host)((library.SSL_get0_param)(ssl), name.as_ptr(), 0) == 1 }
    }

    /// Why the server's certificate failed verification, if it did.
    pub(super) fn verify_error(&self) -> Option<TlsError> {
        // SAFETY: the session is valid, and the error string is static.
        let (result, reason) = unsafe {
            let result = (self.library.SSL_get_verify_result)(self.ssl);
            (result, CStr::from_ptr((self.library.X509_verify_cert_error_string)(result)))
        };
        (result != 0).then(|| TlsError::Certificate(reason.to_string_lossy().into_owned()))
    }

    /// Feeds bytes from the server into the session.
    pub(super) fn receive(&mut self, bytes: &[u8]) {
        // SAFETY: the BIO lives as long as the session, and copies the bytes.
        unsafe { (self.library.BIO_write)(self.received, bytes.as_ptr(), length(bytes)) };
    }

    /// Takes the bytes that must be sent to the server.
    pub(super) fn outgoing(&mut self) -> Vec<u8> {
        let (mut all, mut piece) = (Vec::new(), [0; 4096]);
        loop {
            // SAFETY: the BIO lives as long as the session, and writes at most the length of `piece`.
            let read = unsafe { (self.library.BIO_read)(self.outgoing, piece.as_mut_ptr(), length(&piece)) };
            match usize::try_from(read).ok().and_then(|read| piece.get(..read)) {
                Some(read @ [_, ..]) => all.extend(read),
                _ => return all,
            }
        }
    }

    pub(super) fn handshake(&mut self) -> Result<Progress, TlsError> {
        // SAFETY: the session is valid.
        self.step(|library, ssl| unsafe { (library.SSL_do_handshake)(ssl) })
    }

    pub(super) fn read(&mut self, into: &mut [u8]) -> Result<Progress, TlsError> {
        // SAFETY: the session is valid, and writes at most the length of the slice.
        self.step(|library, ssl| unsafe { (library.SSL_read)(ssl, into.as_mut_ptr(), length(into)) })
    }

    /// Encrypts application data for the server.
    pub(super) fn write(&mut self, bytes: &[u8]) -> Result<Progress, TlsError> {
        // SAFETY: the session is valid and copies the bytes.
        self.step(|library, ssl| unsafe { (library.SSL_write)(ssl, bytes.as_ptr(), length(bytes)) })
    }

    /// Queues a `close_notify` alert.
    pub(super) fn finish(&mut self) {
        // SAFETY: the session is valid.
        unsafe { (self.library.SSL_shutdown)(self.ssl) };
    }

    fn step(&mut self, step: impl FnOnce(&OpenSsl, Pointer) -> c_int) -> Result<Progress, TlsError> {
        let library = self.library;
        // SAFETY: the error queue is thread-local, and this thread does nothing else in between.
        unsafe {
            (library.ERR_clear_error)();
            let done = step(library, self.ssl);
            match (library.SSL_get_error)(self.ssl, done) {
                0 => Ok(Progress::Done(usize::try_from(done).unwrap_or_default())),
                Self::WANT_READ => Ok(Progress::Wait),
                Self::ZERO_RETURN => Ok(Progress::End),
                _ => Err(TlsError::Protocol(last_error(library))),
            }
        }
    }
}

impl Drop for TlsSession {
    fn drop(&mut self) {
        // SAFETY: this is the only owner of the session, and freeing it frees both BIOs.
        unsafe { (self.library.SSL_free)(self.ssl) };
    }
}

fn length(bytes: &[u8]) -> c_int {
    c_int::try_from(bytes.len()).unwrap_or(c_int::MAX)
}

/// Why a regex search has no result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum SearchError {
    /// The regex cannot be used on any text, because the pattern is invalid or the PCRE2 library is missing.
    Pattern(String),
    /// The search failed on this text, for example by exceeding a limit.
    Text(String),
}

/// The state of the PCRE2 callout that aborts a regex search at its deadline.
struct SearchTimer {
    until: Instant,
    steps: u32,
}

impl SearchTimer {
    /// Number of regex matching steps between two checks of the search deadline.
    const PACE: u32 = 256;
    /// `PCRE2_ERROR_CALLOUT`: the result of an aborted search.
    const ABORTED: c_int = -37;

    unsafe extern "C" fn step(_: Pointer, timer: Pointer) -> c_int {
        // SAFETY: `Search::run` passes a pointer to its own value and does not access it during the match.
        let timer = unsafe { &mut *timer.cast::<Self>() };
        timer.steps = timer.steps.wrapping_add(1);
        if timer.steps % Self::PACE == 0 && Instant::now() >= timer.until { Self::ABORTED } else { 0 }
    }
}

pub(super) fn is_pcre2_available() -> bool {
    Pcre2::loaded().is_ok()
}

/// One search for a PCRE2 pattern in a text.
#[derive(Clone, Debug)]
pub(super) struct Search {
    pub(super) pattern: Vec<u8>,
    /// PCRE2 compile option bits.
    pub(super) options: u32,
    pub(super) text: Vec<u8>,
    /// The smallest offset in the text at which a regex match may start.
    pub(super) first: usize,
    /// The largest offset in the text at which a regex match may start.
    pub(super) last: Option<usize>,
    /// The heap limit of a PCRE2 search in KiB.
    pub(super) kibibytes: u32,
    /// The time at which a regex search is aborted.
    pub(super) until: Instant,
}

impl Search {
    /// Runs the regex search, and returns whether the pattern matches the text.
    pub(super) fn run(&self) -> Result<bool, SearchError> {
        if self.first > self.text.len() || self.last.is_some_and(|last| last < self.first) {
            return Ok(false);
        }
        const AUTO_CALLOUT: u32 = 0x4;
        const USE_OFFSET_LIMIT: u32 = 0x80_0000;
        const NO_MATCH: c_int = -1;
        let library = Pcre2::loaded().map_err(|error| SearchError::Pattern(error.to_string()))?;
        let Search { pattern, text, until, .. } = self;
        let limited = if self.last.is_some() { USE_OFFSET_LIMIT } else { 0 };
        let options = self.options | limited;
        let (mut error, mut offset, mut timer) = (0, 0, SearchTimer { until: *until, steps: 0 });
        // SAFETY: the pattern and the text have the stated lengths, and the library keeps no pointer to either.
        // All calls except the match accept the null pointers of a failed allocation. Each allocation is freed
        // once.
        let found = unsafe {
            let (bytes, options) = (pattern.as_ptr(), options | AUTO_CALLOUT);
            let code =
                (library.pcre2_compile_8)(bytes, pattern.len(), options, &mut error, &mut offset, null_mut());
            if code.is_null() {
                return Err(SearchError::Pattern(format!(
                    "{} at offset {offset} of the regex",
                    message(library, error)
                )));
            }
            let data = (library.pcre2_match_data_create_from_pattern_8)(code, null_mut());
            let context = (library.pcre2_match_context_create_8)(null_mut());
            let found = if data.is_null() || context.is_null() {
                // PCRE2_ERROR_NOMEMORY.
                -48
            } else {
                (library.pcre2_set_heap_limit_8)(context, self.kibibytes);
                if let Some(last) = self.last {
                    (library.pcre2_set_offset_limit_8)(context, last);
                }
                (library.pcre2_set_callout_8)(context, SearchTimer::step, (&raw mut timer).cast());
                (library.pcre2_match_8)(code, text.as_ptr(), text.len(), self.first, 0, data, context)
            };
            (library.pcre2_match_context_free_8)(context);
            (library.pcre2_match_data_free_8)(data);
            (library.pcre2_code_free_8)(code);
            found
        };
        match found {
            0.. => Ok(true),
            NO_MATCH => Ok(false),
            SearchTimer::ABORTED => Err(SearchError::Text("the search timed out".to_owned())),
            error => Err(SearchError::Text(message(library, error))),
        }
    }
}

fn message(library: &Pcre2, error: c_int) -> String {
    let mut text = [0; 256];
    // SAFETY: the library writes at most the length of the buffer.
    let length = unsafe { (library.pcre2_get_error_message_8)(error, text.as_mut_ptr(), text.len()) };
    let text = usize::try_from(length).ok().and_then(|length| text.get(..length));
    text.map_or_else(|| format!("error {error}"), |text| String::from_utf8_lossy(text).into_owned())
}

#[cfg(test)]
#[path = "libraries_tests.rs"]
mod tests;
