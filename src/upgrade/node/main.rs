//! The standalone agent, which a release build of kup-play embeds and copies to the hosts. It is a
//! tenth of the size of the whole program, which makes it faster to copy, verify and start.

use std::process::ExitCode;

fn main() -> ExitCode {
    let arguments: Vec<_> = std::env::args_os().collect();
    kup_node::agent::main(&arguments).unwrap_or_else(|| {
        eprintln!("kup-play-agent: this binary is started by kup-play on managed hosts");
        ExitCode::from(2)
    })
}
