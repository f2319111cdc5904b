//! The example in CONTRIBUTING.md.

#[test]
fn example_in_contributing_is_a_real_test() {
    let page = include_str!("../../CONTRIBUTING.md");
    let (_, section) = page.split_once("## Test a drain").expect("the section is missing");
    let (_, block) = section.split_once("```rust\n").expect("the example is missing");
    let (example, _) = block.split_once("```").expect("the example has no end");

    assert!(example.starts_with("#[test]\n") && example.ends_with("\n}\n"), "{example}");
    assert!(include_str!("drains.rs").contains(example), "drains.rs does not have:\n{example}");
}
