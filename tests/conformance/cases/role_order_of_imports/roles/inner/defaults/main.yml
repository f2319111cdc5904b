from_outer: inner
