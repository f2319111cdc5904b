dependencies: [{role: base, delegate_to: web2}]
