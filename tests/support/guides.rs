//! Examples that tests take from the guides.

pub(crate) fn own_packages() -> &'static str {
    first_yaml(include_str!("../../docs/guides/edit-playbooks.md"))
}

pub(crate) fn own_upgrade() -> &'static str {
    first_yaml(include_str!("../../docs/guides/own-upgrade.md"))
}

pub(crate) fn rollback_of_applications() -> &'static str {
    let guide = include_str!("../../docs/guides/rollback.md");
    first_yaml(guide.split_once("## Roll back an application").expect("the section").1)
}

pub(crate) fn reader_role() -> &'static str {
    first_yaml(include_str!("../../docs/guides/status.md"))
}

fn first_yaml(text: &str) -> &str {
    text.split("```").find_map(|block| block.strip_prefix("yaml\n")).expect("an example")
}
