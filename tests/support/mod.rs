//! Code that several test binaries use. [`test::Test`] runs kup-play.

#![allow(dead_code)] // Each binary uses a part.

mod ansible;
pub(crate) mod apiserver;
pub(crate) mod busy;
pub(crate) mod files;
pub(crate) mod guides;
pub(crate) mod hooks;
pub(crate) mod journal;
pub(crate) mod objects;
pub(crate) mod pages;
pub(crate) mod released;
pub(crate) mod run;
pub(crate) mod terminal;
pub(crate) mod test;
pub(crate) mod versions;
pub(crate) mod watched;
