- fail: {msg: broken}
  run_once: true
