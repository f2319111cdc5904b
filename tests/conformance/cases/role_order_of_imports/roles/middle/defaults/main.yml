from_middle: middle
