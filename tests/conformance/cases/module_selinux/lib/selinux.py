"""The library of SELinux, for Ansible's modules. It asks the programs in ../bin, as kup-play does."""

import subprocess


def is_selinux_enabled():
    return subprocess.getoutput("getenforce") != "Disabled"


def security_getenforce():
    return subprocess.getoutput("getenforce") == "Enforcing"


def security_setenforce(value):
    subprocess.run(["setenforce", str(value)], check=True)


def selinux_getpolicytype():
    return 0, "targeted"


def security_get_boolean_active(name):
    done = subprocess.run(["getsebool", name], capture_output=True, text=True)
    if done.returncode:
        raise OSError
    return done.stdout.endswith("on\n")


def security_set_boolean(name, value):
    return subprocess.run(["setsebool", name, str(value)]).returncode


def security_commit_booleans():
    pass
