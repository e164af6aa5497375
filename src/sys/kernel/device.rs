//! Looks up the current name of an interface by its index.

use std::fs::File;
use std::io;

use nix::net::if_::if_indextoname;
use vrrpd_model::units::IfIndex;

/// The current name of an interface.
///
/// # Errors
/// ENODEV if the interface does not exist; EMFILE if no descriptor is available for the lookup.
pub(super) fn name(interface: IfIndex) -> io::Result<String> {
    // nix treats the null pointer of a failed lookup as success with an empty name.
    match if_indextoname(interface.get()) {
        Ok(name) if !name.is_empty() => Ok(name.to_string_lossy().into_owned()),
        _ => {
            // The C library also fails without a free descriptor, but reports another error.
            File::open("/dev/null")?;
            Err(io::Error::from_raw_os_error(libc::ENODEV))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_interface_is_enodev() {
        let error = name(IfIndex::new(4_000_000).unwrap()).unwrap_err();
        assert_eq!(error.raw_os_error(), Some(libc::ENODEV));
    }
}
