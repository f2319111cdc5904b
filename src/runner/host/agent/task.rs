//! Runs one request and builds its result.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;

use serde_json::Value as Json;

use super::protocol::Request;
use super::{external, job};
use crate::format;
use crate::module_utils::{Context, Failure, Progress, Reply, ansible_result};
use crate::modules::Modules;

/// Runs the request's module. A panic becomes a failure.
pub(super) fn run(
    modules: Modules,
    request: Request,
    scratch: PathBuf,
    progress: Progress,
) -> Reply {
    let module = request.module.clone();
    catch_unwind(AssertUnwindSafe(|| dispatch(modules, request, scratch, progress))).unwrap_or_else(
        |panic| {
            Err(Failure::new(format!(
                "MODULE FAILURE: {module} panicked: {}. This is a bug in kup-play.",
                panic_message(panic.as_ref())
            )))
        },
    )
}

fn dispatch(modules: Modules, request: Request, scratch: PathBuf, progress: Progress) -> Reply {
    if let Some(job) = request.job.clone() {
        return job::start(request, &job, &scratch);
    }
    let context = Context {
        check: request.check,
        diff: request.diff,
        environment: request.environment,
        scratch,
        progress,
        ..Context::default()
    };
    let arguments = Json::Object(request.arguments);
    if request.module == external::NAME {
        return external::run(arguments, &context).and_then(ansible_result::parse);
    }
    match modules.find(&request.module) {
        Some(spec) => with_warnings((spec.run)(arguments, &context)),
        None => Err(Failure::new(format!("this agent has no module {}", request.module))),
    }
}

/// Adds the pending warnings, and one for each record that the module has ignored because it is damaged.
fn with_warnings(mut reply: Reply) -> Reply {
    let result = match &mut reply {
        Ok(outcome) => &mut outcome.result,
        Err(failure) => &mut failure.result,
    };
    let damaged = format::take_damaged()
        .into_iter()
        .map(|path| format!("the record {path} is damaged, and was ignored"));
    for text in damaged.chain(crate::module_utils::warnings::take()) {
        let warnings = result.entry("warnings").or_insert_with(|| Json::Array(Vec::new()));
        if let Json::Array(warnings) = warnings {
            warnings.push(text.into());
        }
    }
    reply
}

fn panic_message(panic: &(dyn Any + Send)) -> String {
    if let Some(text) = panic.downcast_ref::<&str>() {
        (*text).to_owned()
    } else if let Some(text) = panic.downcast_ref::<String>() {
        text.clone()
    } else {
        "no message".to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_module_fails() {
        let request = Request { module: "nosuch".to_owned(), ..Request::default() };
        let failure = run(Modules(&[]), request, PathBuf::new(), Progress::default())
            .expect_err("there is none");
        assert_eq!(failure.msg, "this agent has no module nosuch");
    }

    #[test]
    fn pending_warning_is_added_to_one_result() {
        crate::module_utils::warnings::add("mind this".to_owned());

        let [first, second] = [(); 2]
            .map(|()| with_warnings(Err(Failure::new("failed"))).expect_err("a failure").result);

        assert_eq!(first["warnings"][0], "mind this");
        assert!(second.is_empty());
    }
}
