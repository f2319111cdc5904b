dependencies: [common, deep]
