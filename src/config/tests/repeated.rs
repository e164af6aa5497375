//! Tests that caching identical `real_server` blocks changes nothing. A comment after the opening brace
//! disables the cache, so both forms must give the same result.

use vrrpd_model::config::Model;

use super::hostile::reading_bytes;

/// Sample `real_server` block bodies: valid, invalid, with scripts, and with unbalanced braces.
const BODIES: [&str; 14] = [
    "",
    "weight 1\nTCP_CHECK {\nconnect_timeout 3\n}\n",
    "weight 1\nTCP_CHECK {\nnb_get_retry 3\n}\n",
    "weight many\n",
    "wieght 3\nTCP_CHECK {\n}\n",
    "lvs_method DR\nHTTP_GET {\nurl {\npath /\nstatus_code 200\n}\n}\n",
    "notify_up /bin/true\nTCP_CHECK {\n}\n",
    "MISC_CHECK {\nmisc_path /bin/false\n}\n",
    "FILE_CHECK {\ntrack_file missing\n}\n",
    "BFD_CHECK {\nname missing\n}\n",
    "TCP_CHECK\nconnect_timeout 3\n}\n",
    "weight 1 {\n}\n",
    "TCP_CHECK {\nbindto 192.0.2.9\n}\n",
    "TCP_CHECK {\nbind_if eth0\n}\n\n   inhibit_on_failure\n",
];
const ADDRESSES: [&str; 7] =
    ["10.0.0.1 80", "10.0.0.2 80", "10.0.0.3 8080", "10.0.0.4", "2001:db8::1 80", "fe80::1 80", "nowhere 80"];

/// Generates a configuration of virtual servers whose `real_server` blocks have random contents. The text `mark` is
/// inserted after the opening brace of each such block.
fn text(seed: u64, mark: &str) -> String {
    let mut rng = fastrand::Rng::with_seed(seed);
    let bodies: Vec<&str> = (0..3).map(|_| BODIES[rng.usize(..BODIES.len())]).collect();
    let mut text = String::new();
    for server in 0..4 {
        text += &format!("virtual_server 192.0.2.{server} 80 {{\nprotocol TCP\nlb_algo rr\n");
        if rng.usize(..2) == 0 {
            text += "lb_kind NAT\n";
        }
        for _ in 0..rng.usize(..6) {
            let (address, body) = (ADDRESSES[rng.usize(..ADDRESSES.len())], bodies[rng.usize(..3)]);
            let indent = ["", "  "][rng.usize(..2)];
            text += &format!("{indent}real_server {address} {{{mark}\n{body}{indent}}}\n");
        }
        text += "lb_kind TUN\n}\n";
    }
    text
}

/// Parses the configuration `text`. Returns its `Model` and a list of all problems with their positions.
fn read(text: &str) -> (Option<Model>, String) {
    let (reading, problems) = reading_bytes(text.as_bytes());
    (reading.model, problems)
}

#[test]
fn cached_blocks_give_the_same_result_as_parsed_ones() {
    let (mut models, mut problems) = (0, 0);
    for seed in 0..400 {
        let plain = text(seed, "");
        let (now, each) = (read(&plain), read(&text(seed, " # x")));
        assert_eq!(now, each, "{plain}");
        let sent = postcard::to_stdvec(&now.0).unwrap();
        assert_eq!(
            postcard::from_bytes::<Option<Model>>(&sent).unwrap(),
            now.0,
            "the model survives serialization"
        );
        models += now.0.map_or(0, |model| model.virtual_servers.len());
        problems += now.1.lines().count();
    }
    assert!(models > 100 && problems > 100, "{models} virtual servers, {problems} problems");
}
