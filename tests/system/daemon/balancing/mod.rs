//! Virtual servers. The tests that always need a guest are in `crate::guest`.

mod traffic;
mod without_ipvs;
