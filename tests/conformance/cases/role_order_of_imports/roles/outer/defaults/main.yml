from_outer: outer
