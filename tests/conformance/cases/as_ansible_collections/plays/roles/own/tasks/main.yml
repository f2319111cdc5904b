# A role does not inherit the keyword.
- import_role: name=base
- import_role: name=listing
