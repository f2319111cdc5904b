colour: base
