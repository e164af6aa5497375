//! The IP protocol of adverts, as remedies name it.

/// How a remedy names the protocol when it does not concern a particular instance.
const EITHER_PROTOCOL: &str = "IP protocol 112, or 51 with `auth_type AH`";

/// Makes a remedy for a particular instance name only the protocol that this instance uses.
pub fn name_advert_protocol(remedy: &mut String, uses_ah: bool) {
    if remedy.contains(EITHER_PROTOCOL) {
        let protocol = if uses_ah { "IP protocol 51, because of `auth_type AH`" } else { "IP protocol 112" };
        *remedy = remedy.replace(EITHER_PROTOCOL, protocol);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::health::Code;

    #[test]
    fn no_remedy_names_protocol_112_for_an_instance_with_ah() {
        let mut naming = Vec::new();
        for code in Code::ALL {
            let mut remedy = code.remedy().to_owned();
            name_advert_protocol(&mut remedy, true);
            assert!(!remedy.contains("112"), "{remedy}");
            if remedy.contains("protocol 51") {
                naming.push(*code);
            }
        }
        assert_eq!(naming, [Code::SplitBrain, Code::AdvertsBlocked, Code::AdvertSendFailed]);
    }
}
