dependencies: [kernel]
