from_middle: last
