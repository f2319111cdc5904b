//! Runs each case of `conformance/cases` and compares the output with that of Ansible
//! (`conformance/expected`, written by `conformance/record`).

use std::process::ExitCode;

use libtest_mimic::{Arguments, Trial};

#[path = "conformance/case.rs"]
mod case;
#[path = "conformance/compare.rs"]
mod compare;
#[path = "conformance/events.rs"]
mod events;
#[path = "conformance/lists.rs"]
mod lists;
#[path = "support/mod.rs"]
mod support;

fn main() -> ExitCode {
    let arguments = Arguments::from_args();
    let (differences, pending) = (lists::read("differences.yml"), lists::read("pending.yml"));
    let mut trials = Vec::new();
    for name in case::names() {
        // Cases that install packages are long, and a part of `make chaos`.
        let is_long = case::has(&name, "packages");
        if case::has(&name, "diff") {
            let name = name.clone();
            let trial =
                Trial::test(format!("{name}_shows_diffs"), move || Ok(case::show_diffs(&name)?));
            trials.push(trial.with_ignored_flag(is_long));
        }
        let expectation = lists::expectation(&name, &differences, &pending);
        let trial = Trial::test(name.clone(), move || Ok(expectation.check(case::run(&name))?));
        trials.push(trial.with_ignored_flag(is_long));
    }
    trials.push(Trial::test("lists_name_only_existing_cases", move || {
        Ok(lists::all_exist(&[&differences, &pending], &case::names())?)
    }));
    libtest_mimic::run(&arguments, trials).exit_code()
}
