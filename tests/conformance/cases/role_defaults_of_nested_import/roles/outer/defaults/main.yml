colour: outer
