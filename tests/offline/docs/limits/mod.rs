//! Generates the section "Limits" of `docs/reference/daemon.md`, with the values of the constants that enforce them.

use syn::{BinOp, Expr, ExprLit, Lit};

use crate::docs::repository;

/// A placeholder is `{UNIT FILE CONSTANT}`.
const TEMPLATE: &str = include_str!("template.md");

const BYTES: &[(u64, &str)] = &[(1 << 30, "GiB"), (1 << 20, "MiB"), (1 << 10, "KiB"), (1, "bytes")];
const SECONDS: &[(u64, &str)] = &[(86_400, "days"), (3600, "h"), (60, "min"), (1, "s")];

pub(crate) fn section() -> String {
    let mut parts = TEMPLATE.split('{');
    let mut page = parts.next().unwrap().to_owned();
    for part in parts {
        let (placeholder, text) = part.split_once('}').unwrap();
        let [unit, file, name] = placeholder.split(' ').collect::<Vec<_>>()[..] else {
            panic!("{placeholder}")
        };
        let value = constant(file, name);
        page += &match unit {
            "bytes" => in_largest_unit(value, BYTES),
            "seconds" => in_largest_unit(value, SECONDS),
            _ => with_separators(value),
        };
        page += text;
    }
    page
}

/// Returns the value of the constant `name` in `file`. The constants are private, so they are read from the source.
fn constant(file: &str, name: &str) -> u64 {
    let source = repository::read(file);
    let (_, definition) =
        source.split_once(&format!("const {name}:")).unwrap_or_else(|| panic!("{file} has no {name}"));
    let expression = definition.split(['=', ';']).nth(1).unwrap();
    evaluate(&syn::parse_str(expression).unwrap())
        .unwrap_or_else(|| panic!("cannot evaluate {name} in {file}"))
}

fn evaluate(expression: &Expr) -> Option<u64> {
    match expression {
        Expr::Lit(ExprLit { lit: Lit::Int(number), .. }) => number.base10_parse().ok(),
        Expr::Binary(binary) => match binary.op {
            BinOp::Mul(_) => Some(evaluate(&binary.left)? * evaluate(&binary.right)?),
            BinOp::Shl(_) => Some(evaluate(&binary.left)? << evaluate(&binary.right)?),
            _ => None,
        },
        Expr::Call(call) => match &*call.func {
            Expr::Path(function) if function.path.segments.last()?.ident == "from_secs" => {
                evaluate(call.args.first()?)
            }
            _ => None,
        },
        // Some limits are lower `if cfg!(fuzzing)`.
        Expr::If(choice) => evaluate(&choice.else_branch.as_ref()?.1),
        Expr::Block(block) => match block.block.stmts.as_slice() {
            [syn::Stmt::Expr(value, None)] => evaluate(value),
            _ => None,
        },
        _ => None,
    }
}

fn in_largest_unit(value: u64, units: &[(u64, &str)]) -> String {
    let (size, unit) = units.iter().find(|(size, _)| value.is_multiple_of(*size)).unwrap();
    format!("{} {unit}", value / size)
}

fn with_separators(value: u64) -> String {
    if value < 1000 {
        value.to_string()
    } else {
        format!("{},{:03}", with_separators(value / 1000), value % 1000)
    }
}
