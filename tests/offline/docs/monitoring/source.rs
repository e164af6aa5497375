//! Reads names from the Rust source, where the libraries export no list of them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use syn::parse::{Parse, ParseStream};
use syn::{Attribute, Expr, ExprLit, Ident, ImplItem, Item, Lit, Stmt, Token, Variant};

use crate::docs::repository::read;

pub(super) fn items(file: impl AsRef<Path>) -> Vec<Item> {
    syn::parse_file(&read(file)).unwrap().items
}

/// A string literal and the code around it, without white space, as far as the neighboring literals.
pub(super) struct Literal {
    pub(super) before: String,
    pub(super) text: String,
    pub(super) after: String,
}

/// Returns the string literals of a file, outside its comments and tests. Escaped quotes are left out.
pub(super) fn literals(file: impl AsRef<Path>) -> Vec<Literal> {
    let text = read(file);
    let lines = text.lines().take_while(|line| *line != "#[cfg(test)]");
    let code: String = lines.filter(|line| !line.trim_start().starts_with("//")).collect();
    let code = code.replace("\\\\", "").replace("\\\"", "").replace("'\"'", "");
    let pieces: Vec<&str> = code.split('"').collect();
    let compact = |code: &str| code.split_whitespace().collect();
    let literal = |around: &[&str]| Literal {
        before: compact(around[0]),
        text: around[1].to_owned(),
        after: compact(around[2]),
    };
    pieces.windows(3).step_by(2).map(literal).collect()
}

/// Returns the strings that the method `owner::method` can return. Its body must be a `match` with literal arms.
pub(super) fn codes(file: &str, owner: &str, method: &str) -> BTreeSet<String> {
    let members = items(file).into_iter().flat_map(|item| match item {
        Item::Impl(block) if matches!(&*block.self_ty, syn::Type::Path(name) if name.path.is_ident(owner)) => {
            block.items
        }
        _ => Vec::new(),
    });
    let mut bodies = members.filter_map(|member| match member {
        ImplItem::Fn(function) if function.sig.ident == method => Some(function.block.stmts),
        _ => None,
    });
    let body = bodies.next().unwrap_or_default();
    let [Stmt::Expr(Expr::Match(choice), None)] = &body[..] else {
        panic!("{file} has no {owner}::{method} that consists of a match");
    };
    choice.arms.iter().map(|arm| string(&arm.body)).collect()
}

/// Returns the JSON names of the variants of each enum that `open_enum!` defines in a file.
pub(super) fn open_enums(file: &str) -> BTreeMap<String, Vec<String>> {
    let mut enums = BTreeMap::new();
    for item in items(file) {
        let Item::Macro(call) = item else { continue };
        let (name, variants) = call.mac.parse_body_with(parse_open_enum).unwrap();
        let names = variants.iter().map(|variant| string(&variant.discriminant.as_ref().unwrap().1));
        enums.insert(name.to_string(), names.collect());
    }
    enums
}

fn parse_open_enum(input: ParseStream<'_>) -> syn::Result<(Ident, Vec<Variant>)> {
    input.call(Attribute::parse_outer)?;
    let name = input.parse()?;
    let body;
    syn::braced!(body in input);
    let variants = body.parse_terminated(Variant::parse, Token![,])?;
    Ok((name, variants.into_iter().collect()))
}

/// Returns the names that the enum `name` of `src/control/api/codes.rs` has in JSON.
pub(super) fn api_codes(name: &str) -> BTreeSet<String> {
    open_enums("src/control/api/codes.rs")[name].iter().cloned().collect()
}

/// Returns the value of a string literal.
pub(super) fn string(expression: &Expr) -> String {
    let Expr::Lit(ExprLit { lit: Lit::Str(text), .. }) = expression else {
        panic!("expected a string literal");
    };
    text.value()
}
