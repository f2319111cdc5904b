- include_role: {name: inner}
  vars: {colour: include}
