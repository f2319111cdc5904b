dependencies: [{role: common, again: true}]
