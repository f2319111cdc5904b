//! Secret arguments of modules are hidden under each of their names.

use serde_json::json;

use crate::support::test::Test;

#[test]
fn each_name_of_a_secret_argument_is_secret() {
    for spec in kup_node::HOST_MODULES.specs() {
        let module = spec.declaration.name;
        for name in (spec.arguments)().iter().filter(|name| !spec.secrets.contains(name)) {
            for secret in spec.secrets {
                // Two names of one argument exclude each other.
                let error =
                    (spec.validate)(json!({*secret: "a", *name: "a"})).err().unwrap_or_default();
                assert!(!error.contains("duplicate field"), "{module}: {name} is {secret}");
            }
            let ends = ["password", "passphrase", "api_key", "privatekey_content"];
            let is_secret =
                ends.iter().any(|end| name.ends_with(end)) && *name != "update_password";
            assert!(!is_secret, "{module}: {name} is shown");
        }
    }
}

#[test]
fn password_is_in_no_output() {
    let helm = "#!/bin/sh\ncase \"$*\" in\n*version*) echo 'version.BuildInfo{Version:\"v3.16.0\"}';;\n\
                *'repo add'*) cat;;\n*) echo '[]';;\nesac\n";
    for name in ["password", "repo_password"] {
        for value in ["s3cret-42", "73914628"] {
            let test = Test::new()
                .executable("helm", helm)
                .file("secret.yml", format!("secret: {value}\n"));
            let playbook = format!(
                "- hosts: all
  gather_facts: false
  vars_files: [secret.yml]
  tasks:
    - helm_repository:
        name: '{{{{ item }}}}'
        url: http://127.0.0.1:1/
        username: ops
        {name}: '{{{{ secret }}}}'
        binary_path: '{{{{ playbook_dir }}}}/helm'
      loop: [shop]
      register: added
    - debug: {{var: added}}
"
            );
            let test = test.playbook(&playbook).args("-i a, -c local -vvv");
            let output = test.stdout_contains("VALUE_SPECIFIED_IN_NO_LOG_PARAMETER").run();
            assert!(!output.contains(value), "{output}");
        }
    }
}
