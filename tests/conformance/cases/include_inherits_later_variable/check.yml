- fail:
  vars: {is_optional: true}
