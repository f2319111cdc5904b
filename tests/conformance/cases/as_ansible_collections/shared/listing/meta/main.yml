collections: [lab.nodes]
