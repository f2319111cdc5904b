# Tells kup-play that the playbooks in this directory read the state of the run from the variable `kup`, and that their
# modules get the settings. Keep this file with a copy.
format: 2
