//! Examples that tests take from the guides.

pub(crate) fn own_packages() -> &'static str {
    file(EDIT_PLAYBOOKS, "kup-play: kubeadm/packages.yml")
}

pub(crate) fn own_upgrade() -> &'static str {
    first_yaml(EDIT_PLAYBOOKS.split_once("## An upgrade of your own").expect("the section").1)
}

/// Returns the patch in a section of the guide to editing the playbooks.
pub(crate) fn patch(heading: &str) -> &'static str {
    let (_, section) = EDIT_PLAYBOOKS.split_once(heading).expect("the section");
    blocks(section, "diff\n").next().expect("a patch")
}

pub(crate) fn rollback_of_applications() -> &'static str {
    let guide = include_str!("../../docs/guides/rollback.md");
    first_yaml(guide.split_once("## Roll back an application").expect("the section").1)
}

pub(crate) fn reader_role() -> &'static str {
    first_yaml(include_str!("../../docs/guides/status.md"))
}

const EDIT_PLAYBOOKS: &str = include_str!("../../docs/guides/edit-playbooks.md");
pub(crate) const ADAPT: &str = include_str!("../../docs/guides/adapt.md");
pub(crate) const BLUE_GREEN: &str = include_str!("../../docs/guides/blue-green.md");
pub(crate) const REHEARSAL: &str = include_str!("../../docs/guides/rehearsal.md");
pub(crate) const OPERATOR: &str = include_str!("../../docs/guides/operator.md");

/// Returns the example that begins with a comment with the name of a file.
pub(crate) fn file<'a>(guide: &'a str, name: &str) -> &'a str {
    blocks(guide, "yaml\n")
        .find(|block| block.starts_with(&format!("# {name}")))
        .expect("the example")
}

/// Returns the arguments of the commands in the first example for a shell.
pub(crate) fn commands<const N: usize>(guide: &str) -> [&str; N] {
    arguments(blocks(guide, "sh\n").next().expect("an example"))
        .collect::<Vec<_>>()
        .try_into()
        .expect("another number of commands")
}

/// Returns the arguments of the commands in all examples for a shell.
pub(crate) fn all_commands(guide: &str) -> impl Iterator<Item = &str> {
    blocks(guide, "sh\n").flat_map(arguments)
}

fn arguments(example: &str) -> impl Iterator<Item = &str> {
    example.lines().filter_map(|line| line.strip_prefix("kup-play "))
}

fn first_yaml(text: &str) -> &str {
    blocks(text, "yaml\n").next().expect("an example")
}

fn blocks<'a>(text: &'a str, language: &'static str) -> impl Iterator<Item = &'a str> {
    text.split("```").filter_map(move |block| block.strip_prefix(language))
}
