//! `vars_prompt`: asks the user for variables before a play starts.

use std::io::{IsTerminal, stdin};
use std::sync::Arc;

use super::run::Stop;
use crate::engine::load::play::play_scope;
use crate::engine::services::Services;
use crate::engine::task::keywords;
use crate::events::Event;
use crate::playbook::{Play, Prompt};
use crate::source::{Node, Yaml};
use crate::template::{self, Scope, Value, Variable};
use crate::terminal;
use crate::vars::Layer;

/// Asks the questions of a play, and returns the answers. Variables from `-e` are not asked for.
pub(super) async fn ask(services: &Services, play: &Play) -> Result<Layer, Stop> {
    let scope = play_scope(&services.manager, play, None);
    let prompts = Prompts { services, scope: &scope };
    let mut answers = Layer::new();
    for prompt in &play.vars_prompt {
        if services.manager.extra().contains_key(&prompt.name) {
            continue;
        }
        let answer = prompts.answer(prompt).await?;
        answers.insert(prompt.name.clone(), answer);
    }
    Ok(answers)
}

struct Prompts<'a> {
    services: &'a Services,
    /// Variables of the play.
    scope: &'a Arc<dyn Scope>,
}

impl Prompts<'_> {
    async fn answer(&self, prompt: &Prompt) -> Result<Variable, Stop> {
        let text = |node: &Option<Node>| match node {
            Some(node) => keywords::render_string(self.services.templar(), node, self.scope)
                .map_err(Stop::from_failure),
            None => Ok(None),
        };
        let default = text(&prompt.default)?;
        let question = text(&prompt.prompt)?.unwrap_or_else(|| prompt.name.clone());
        let typed = if stdin().is_terminal() {
            self.ask(prompt, &question, default.as_deref()).await?
        } else {
            let text = "Not prompting as we are not in interactive mode".to_owned();
            self.services.warn(text);
            None
        };
        let Some(answer) = typed.or(default) else {
            // Ansible also sets this string if there is no answer.
            return Ok(Variable::Data(Value::from("None")));
        };
        let answer = match &prompt.encrypt {
            Some(encrypt) => self.hash_answer(prompt, encrypt, answer)?,
            None => answer,
        };
        if prompt.unsafe_ {
            return Ok(Variable::Data(Value::from(answer)));
        }
        Ok(Variable::Source(Arc::new(Node::new(Yaml::Str(answer), prompt.span.clone()))))
    }

    /// Reads the answer; None if it is empty.
    async fn ask(
        &self,
        prompt: &Prompt,
        question: &str,
        default: Option<&str>,
    ) -> Result<Option<String>, Stop> {
        let question = match default {
            Some(default) if !prompt.private => format!("{question} [{default}]: "),
            _ => format!("{question}: "),
        };
        loop {
            let typed = read(question.clone(), prompt.private).await?;
            if !prompt.confirm
                || typed == read(format!("confirm {question}"), prompt.private).await?
            {
                return Ok(Some(typed).filter(|typed| !typed.is_empty()));
            }
            let text = "***** VALUES ENTERED DO NOT MATCH ****".to_owned();
            self.services.events.emit(Event::Message { text });
        }
    }

    /// Hashes the answer with the filter `password_hash`.
    fn hash_answer(&self, prompt: &Prompt, scheme: &str, answer: String) -> Result<String, Stop> {
        let kind = scheme.strip_suffix("_crypt").unwrap_or(scheme);
        let salt = prompt.salt.as_ref().map(|salt| format!(", salt='{salt}'")).unwrap_or_default();
        let size = prompt.salt_size.map(|size| format!(", salt_size={size}")).unwrap_or_default();
        let text = format!("{{{{ __answer | password_hash('{kind}'{salt}{size}) }}}}");
        let answer = Layer::from_iter([("__answer".to_owned(), Variable::Data(answer.into()))]);
        let scope: Arc<dyn Scope> = Arc::new(Answer { answer, scope: self.scope.clone() });
        let value = self
            .services
            .templar()
            .render_text(&text, None, &scope)
            .map_err(|error| Stop::Error(prompt.span.error(error.message).to_string()))?;
        Ok(template::python_text(&value))
    }
}

/// Scope that also contains the answer.
#[derive(Debug)]
struct Answer {
    answer: Layer,
    scope: Arc<dyn Scope>,
}

impl Scope for Answer {
    fn lookup(&self, name: &str) -> Option<Variable> {
        self.answer.get(name).cloned().or_else(|| self.scope.lookup(name))
    }

    fn names(&self) -> Vec<String> {
        self.scope.names()
    }
}

/// Reads a line from the terminal; private input is not echoed.
async fn read(question: String, private: bool) -> Result<String, Stop> {
    let answer = tokio::task::spawn_blocking(move || {
        let question = terminal::escaped(&question);
        if private {
            return terminal::read_hidden(stdin(), std::io::stderr(), &question);
        }
        let stderr = console::Term::stderr();
        stderr.write_str(&question)?;
        stderr.read_line()
    });
    answer
        .await
        .map_err(|error| Stop::Error(error.to_string()))?
        .map_err(|error| Stop::Error(format!("cannot read the answer: {error}")))
}
