//! Tests that a reload which skips unchanged `virtual_server` blocks gives the same result as a full parse.

use std::path::Path;

use vrrpd_host::Offline;
use vrrpd_model::config::VirtualServer;

use crate::read::{read_from, read_update_from};
use crate::source::memory::Memory;
use crate::{Fingerprint, ModelUpdate, Origin, Reading, Request, ServerUpdate};

/// Sample `real_server` block bodies: valid, invalid, and dependent on other lines of the file.
const BODIES: [&str; 16] = [
    "weight 1\nTCP_CHECK {\nconnect_timeout 3\n}\n",
    "  weight 1 # one\n  TCP_CHECK {\n    connect_timeout 3 ! three }\n  }\n",
    "HTTP_GET {\nurl {\npath \"/a#b\"\nstatus_code 200\n}\n}\n",
    "SSL_GET {\nurl {\npath /\n}\n}\n",
    "weight $WEIGHT\nPING_CHECK {\n}\n",
    "@node1 weight 5\n@node2 weight 6\nPING_CHECK {\n}\n",
    "~SEQ(WEIGHT,2,4) weight $WEIGHT\n",
    "~SEQ(i,1,2) inhibit_on_failure\n",
    "include body.conf\n",
    "FILE_CHECK {\ntrack_file there\n}\n",
    "MISC_CHECK {\nmisc_path /bin/true\n}\n",
    "notify_up /bin/true\n",
    "weight many\n",
    "TCP_CHECK\nconnect_timeout 3\n}\n",
    "TCP_CHECK {\nbindto 192.0.2.9\n}\n}\n",
    "weight 1\nvirtualhost global_defs\n",
];
/// Sample top-level lines to mix in between the `virtual_server` blocks.
const OTHERS: [&str; 16] = [
    "",
    "# nothing\n",
    "$WEIGHT=7\n",
    "$WEIGHT=8\n",
    "$BODY=weight 3 \\\n  inhibit_on_failure\n",
    "global_defs {\nscript_user root\n}\n",
    "global_defs {\nenable_script_security\nconfig_save_dir /none\n}\n",
    "global_defs {\nsmtp_alert_checker true\ninclude_check\n}\n",
    "track_file there {\nfile /none/there\n}\n",
    "SSL {\nca /none/ca\n}\n",
    "vrrp_instance V\nstate MASTER\n",
    "vrrp_instance W {\nvirtual_router_id 1\n",
    "virtual_server_group G {\n192.0.2.80 80\n}\n",
    "virtual_server_group G {\n2001:db8::80 80\n}\n",
    "~SEQ(i,1,3) virtual_server 198.51.100.$i 80 {\n",
    "include more.conf\n",
];
const SERVICES: [&str; 5] = ["192.0.2.1 80", "192.0.2.2 80", "192.0.2.3 80", "group G", "fwmark 5"];
const IDS: [&str; 2] = ["node1", "node2"];

/// Generates random blocks and edits.
struct Generator {
    rng: fastrand::Rng,
}

impl Generator {
    fn below(&mut self, limit: usize) -> usize {
        self.rng.usize(..limit)
    }

    fn one_of<'a>(&mut self, all: &[&'a str]) -> &'a str {
        all[self.below(all.len())]
    }

    fn block(&mut self) -> String {
        if self.below(4) == 0 {
            return self.one_of(&OTHERS).to_owned();
        }
        let mut text = format!("virtual_server {} {{\nprotocol TCP\nlb_algo rr\n", self.one_of(&SERVICES));
        text += self.one_of(&["lb_kind NAT\n", "lb_kind NAT\n", "lb_kind DR # \"}\n", "quorum 9\n"]);
        for real in 0..=self.below(2) {
            // Prefer the first few bodies, or hardly any block would be valid.
            let kinds = [4, 4, BODIES.len()][self.below(3)];
            text += &format!("  real_server 10.0.0.{real} 80 {{\n{}  }}\n", self.one_of(&BODIES[..kinds]));
        }
        text + self.one_of(&["}\n", "}\n", "}\n", "} # end\n", "  }\n", "} }\n", "}\n\n"])
    }

    /// Applies a random edit: to a block, to the order of blocks, or to a single line.
    fn change(&mut self, blocks: &mut Vec<String>) {
        let at = self.below(blocks.len());
        match self.below(7) {
            0 => blocks[at] = self.block(),
            1 => blocks.insert(at, self.block()),
            2 if blocks.len() > 1 => drop(blocks.remove(at)),
            3 => {
                let other = self.below(blocks.len());
                blocks.swap(at, other);
            }
            4 => blocks[at] = blocks[at].replace("weight 1\n", "weight 2\n"),
            kind => {
                let mut lines: Vec<&str> = blocks[at].split_inclusive('\n').collect();
                let line = self.below(lines.len() + 1);
                if kind == 5 && line < lines.len() {
                    lines.remove(line);
                } else {
                    lines.insert(
                        line,
                        self.one_of(&["}\n", "{\n", "\n", "# }\n", "include body.conf\n", "alpha\n"]),
                    );
                }
                blocks[at] = lines.concat();
            }
        }
    }
}

/// The virtual servers from the previous parse, each with a hash of its configuration text.
#[derive(Default)]
struct Known {
    servers: Vec<VirtualServer>,
    texts: Vec<Option<Fingerprint>>,
}

/// Completes an incremental parse with the unchanged virtual servers in `before`, and also counts those.
fn complete(reading: Reading<ModelUpdate>, before: &Known) -> (Reading, Known, usize) {
    let (mut known, mut count) = (Known::default(), 0);
    let reading = reading.map(|update| {
        assert_eq!(update.base.without_servers().virtual_servers, []);
        for server in update.virtual_servers {
            let (server, text) = match server {
                ServerUpdate::Parsed(server, text) => (*server, text),
                ServerUpdate::Unchanged(index) => {
                    count += 1;
                    (before.servers[index as usize].clone(), before.texts[index as usize])
                }
            };
            known.servers.push(server);
            known.texts.push(text);
        }
        update.base.with_servers(known.servers.clone())
    });
    (reading, known, count)
}

/// Formats the parts of a parse result that the daemon uses, other than the model, for comparison.
fn summary(reading: &Reading) -> String {
    let problems: Vec<String> = reading.problems.iter().map(|problem| format!("{problem:?}")).collect();
    let verdicts =
        (reading.exit_status(), reading.clone().for_start().is_ok(), reading.clone().for_reload().is_ok());
    format!("{verdicts:?}\n{:?}\n{}", reading.copy, problems.join("\n"))
}

#[test]
fn an_incremental_read_equals_a_full_read() {
    let (mut left_out, mut read, mut wrong) = (0, 0, 0);
    for seed in 0..300 {
        let mut generator = Generator { rng: fastrand::Rng::with_seed(seed) };
        let mut blocks: Vec<String> = (0..2 + generator.below(6)).map(|_| generator.block()).collect();
        let mut before = Known::default();
        for _ in 0..8 {
            let more = "=== body.conf\nweight 4\n=== more.conf\n";
            let included =
                generator.one_of(&["", "virtual_server 192.0.2.9 80 {\nreal_server 10.0.0.9 80 {\n}\n}\n"]);
            let text = blocks.concat() + more + included;
            let request = Request {
                config_id: IDS[generator.below(8) / 7],
                ..Request::offline(Path::new(Memory::MAIN))
            };
            let files = Memory::of(text.as_bytes());
            let first = read_from(&files, &request, &Offline);
            let again = read_update_from(&files, &request, &Offline, &before.texts);
            let (again, known, count) = complete(again, &before);
            assert_eq!(summary(&again), summary(&first), "seed {seed}:\n{text}");
            assert_eq!(again.model, first.model, "seed {seed}:\n{text}");
            left_out += count;
            read += known.servers.len();
            wrong += usize::from(!first.problems.is_empty());
            before = known;
            (0..=generator.below(2)).for_each(|_| generator.change(&mut blocks));
        }
    }
    assert!(
        left_out > 600 && read > 4_000 && wrong > 500,
        "{left_out} of {read}, {wrong} files with problems"
    );
}

fn server(number: u8, weight: u8) -> String {
    format!(
        "virtual_server 192.0.2.{number} 80 {{\n    protocol TCP\n    lb_algo rr\n    lb_kind NAT\n    real_server 10.0.0.1 \
         80 {{\n        weight {weight}\n    }}\n}}\n"
    )
}

/// A file with three virtual servers, and an edited version that keeps the third and the first.
fn original_and_edited() -> (String, String) {
    let edited = server(3, 1) + "# more\n" + &server(4, 1) + &server(2, 2) + &server(1, 1) + "bad\n";
    (server(1, 1) + &server(2, 1) + &server(3, 1), edited)
}

fn fingerprints(reading: &Reading) -> Vec<Option<Fingerprint>> {
    let fingerprint = |origin: &Origin| match origin {
        Origin::Read(text) => *text,
        Origin::Unchanged(_) => None,
    };
    reading.origins.iter().map(fingerprint).collect()
}

#[test]
fn only_what_differs_is_read_again() {
    let (original, edited) = original_and_edited();
    let request = Request::offline(Path::new(Memory::MAIN));
    let texts = fingerprints(&read_from(&Memory::of(original.as_bytes()), &request, &Offline));
    assert!(texts.iter().all(Option::is_some));
    let now = read_update_from(&Memory::of(edited.as_bytes()), &request, &Offline, &texts);
    let index = |server: &ServerUpdate| match server {
        ServerUpdate::Parsed(..) => None,
        ServerUpdate::Unchanged(index) => Some(*index),
    };
    let indexes: Vec<_> = now.model.unwrap().virtual_servers.iter().map(index).collect();
    assert_eq!(indexes, [Some(2), None, None, Some(0)]);
    assert_eq!(now.problems.iter().map(|problem| problem.line).collect::<Vec<_>>(), [34]);
}
