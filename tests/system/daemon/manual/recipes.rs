//! The recipes of the guides in `docs/guides`, run from the text of those pages with the real programs.

mod cloud;
mod cloud_mock;
mod gateways;
mod split_brain;

use std::process::{Child, Command, Stdio};
use std::time::Duration;

use crate::harness::lab::Lab;
use crate::harness::namespace::Namespace;
use crate::harness::node::Node;
use crate::harness::notifier::Lines;

const VIP: &str = "10.0.0.100/24";
/// Time limit for an election, a BGP hold time or a few retries on a busy machine.
const LIMIT: Duration = Duration::from_secs(45);

/// Returns the first code block in `language` under the `##` heading of `page` that starts with `heading`.
///
/// The guides show node 1 with documentation addresses. The result has the addresses of the test network, and
/// for node 2 the lower priority and the two nodes' addresses swapped.
fn recipe(page: &str, heading: &str, language: &str, node: usize) -> String {
    let section = page.split("\n## ").find(|section| section.starts_with(heading)).expect(heading);
    let (_, rest) = section.split_once(&format!("```{language}\n")).expect(language);
    let (block, _) = rest.split_once("```").expect("the code block ends");
    let block = block.replace("192.0.2.", "10.0.0.").replace("198.51.100.", "10.1.0.");
    if node == 1 {
        return block;
    }
    let swapped = block.split_inclusive([' ', '\n', ';']).map(|word| {
        let (word, separator) = word.split_at(word.len() - 1);
        let word = match word {
            "10.0.0.1" => "10.0.0.2",
            "10.0.0.2" => "10.0.0.1",
            "10.2.0.1" => "10.2.0.2",
            "10.2.0.2" => "10.2.0.1",
            other => other,
        };
        [word, separator]
    });
    swapped.flatten().collect::<String>().replace("priority 150", "priority 100")
}

/// Starts node 1, waits until it holds `vip`, and then starts node 2.
fn start_pair(lab: &Lab, vip: &str, start: impl Fn(usize) -> Node) -> [Node; 2] {
    let first = start(1);
    lab.wait(LIMIT, "node 1 holds the VIP", || first.has_address(vip));
    let second = start(2);
    lab.wait(LIMIT, "node 2 is BACKUP", || second.count_log("Entering BACKUP STATE") > 0);
    [first, second]
}

/// An auxiliary program such as Corosync or etcd. It is killed when its namespace is dropped.
struct Auxiliary {
    child: Child,
    log: Lines,
}

impl Auxiliary {
    fn start(lab: &Lab, namespace: &Namespace, command: &mut Command) -> Self {
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped());
        let program = command.get_program().to_owned();
        let mut child =
            namespace.inside(|| command.spawn()).unwrap_or_else(|error| panic!("{program:?}: {error}"));
        let log = Lines::default();
        log.follow(child.stderr.take().unwrap(), &lab.notifier);
        Self { child, log }
    }
}

impl Drop for Auxiliary {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("it said:\n{}", self.log.text());
        }
    }
}
