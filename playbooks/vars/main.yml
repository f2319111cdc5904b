# Your own procedures may still load this file. It has no variables any more, and no built-in playbook uses it.
