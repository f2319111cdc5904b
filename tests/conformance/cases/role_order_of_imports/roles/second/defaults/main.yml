of_second: known
