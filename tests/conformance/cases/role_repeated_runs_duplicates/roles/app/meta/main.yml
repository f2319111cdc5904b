dependencies: [each_time]
