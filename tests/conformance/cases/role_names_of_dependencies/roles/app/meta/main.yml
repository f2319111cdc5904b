dependencies: [base, common]
