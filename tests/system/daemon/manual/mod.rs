//! The example configurations and the recipes in the guides.

pub(crate) mod examples;
mod recipes;
