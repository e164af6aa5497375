//! Keywords that older versions of keepalived had, and that tutorials still show.

/// Returns the message for `word` in a block that has no such keyword, if `word` is obsolete.
pub(crate) fn message(word: &str) -> Option<String> {
    let remedy = match word {
        "lvs_id" => "use `router_id` in global_defs",
        "nb_get_retry" => "use `retry`",
        "nat_mask" => "remove it, because IPVS needs no mask for NAT",
        _ => return None,
    };
    Some(format!("`{word}` is obsolete and is ignored; {remedy}"))
}
