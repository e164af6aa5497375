//! Records the source positions of a virtual server's scripts, which are validated only after the whole
//! configuration has been read.

use crate::draft::{Commands, Located};
use crate::keyword::script::{Lexed, command};
use crate::tree::Statement;

/// The virtual server keywords whose argument is a script to run.
const KEYWORDS: [&str; 5] = ["quorum_up", "quorum_down", "notify_up", "notify_down", "misc_path"];

/// Returns the arguments and source position of each script in these statements and their nested blocks.
pub(super) fn commands(statements: &[Statement]) -> Commands {
    let mut found = Vec::new();
    collect(statements, &mut found);
    Commands(found)
}

fn collect(statements: &[Statement], found: &mut Vec<Located<Vec<String>>>) {
    for statement in statements {
        if KEYWORDS.contains(&statement.keyword())
            && let Lexed::Words(Some(made)) = command(&statement.rest)
        {
            found.push(Located::new(made.argv, statement.rest.position));
        }
        if let Some(block) = &statement.block {
            collect(&block.statements, found);
        }
    }
}
