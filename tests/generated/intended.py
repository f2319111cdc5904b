"""The differences that docs/reference/compatibility.md lists as intended."""

import re

from tasks import Case

# Patterns for the module, for the task, and for `KIND RUN SUBJECT: ANSIBLE / KUP-PLAY`; then the reason.
RULES: list[tuple[str, str, str, str]] = [
    (".*", "", r"failed \w+ msg: .fails: (MODULE FAILURE|\[Errno 32\])", "Ansible's module crashes"),
    (".*", "", r"result \w+ rc: 1 / ('\(missing\)'|256)", "Ansible's module crashes"),
    ("copy|template", "^(?!.*remote_src)", r"result \w+ src:", "`src` is a temporary file"),
    ("copy|template", "validate", r"files .*: '-\S+ 0:0 links=1 new ' / 'untouched'", "a link survives a failed validation"),
    ("copy|template", '"/srv/dirlink"', r"(result|changed) |files first /srv/dir/|failed .*content with a dir", "a link to a directory is that directory"),
    ("copy", "validate", r"files \w+ \S+: ('untouched' / 'd|.* / 'untouched')", "validation changes no source; directories come first"),
    ("copy", '"src": "/srv/link", "dest": "/srv/link"', "files", "Ansible empties a link that it copies onto itself"),
    ("copy", r'"src": "/srv/dir\S*", "remote_src"', r"files", "a directory on the host is copied with all times and links"),
    ("copy|template", "", r"result check msg: 'dest directory|result \w+ dest: '/srv/(\w+/|file)'", "`dest` is the file"),
    ("copy", "checksum", "failed check", "--check finds the wrong checksum"),
    ("copy", "remote_src", r"failed .*Destination directory", "the missing parents of a directory are created"),
    ("service", '"sleep"', r"files \w+ /var/lib/scripted/log", "`sleep` also applies with systemd"),
    ("apt", r"kubea\?m=", "", "Ansible drops the version of a name with a pattern"),
    ("apt", r'/backports"|"name": "\S+\.deb"|"upgrade": "no"|>=.*absent', r"failed .*/ 'ok'", "accepted in addition"),
    ("apt", r'=[\d.-]+", "state": "absent".*purge', "", "`purge` removes only the named version"),
    ("apt", '"deb"', r"files \w+ /var/lib/apt/extended_states", "dependencies of a file count as automatically installed"),
    ("lineinfile|blockinfile|replace|get_url", 'link".*"mode"', r"(result|changed) check", "a link has no mode to change"),
    (".*", ": null", r"failed .*(NoneType|got: None)", "null counts as not given"),
    ("systemd|service", '"static"', r"changed|files \w+ /var/lib/scripted/log: .*disable static", "a static unit is not disabled"),
    ("uri", "", r"failed .*An unknown error occurred", "a mapping as raw body is sent as JSON"),
    ("mount", '"none".*"absent', r"changed|files \w+ /etc/fstab", "a line without the last two fields is removed"),
    ("modprobe", '"persistent": "absent"', "files", "no empty lines are added"),
    ("group", '"gid": null', "failed .*non_unique", "null counts as not given"),
    ("command|shell", '"stdin"', r"changed \w+ changed: False / True", "Ansible's module crashes if the command does not read its input"),
    ("file", r'"path": "/srv/link", "state": "hard"', "files", "attributes go to the new link, and no temporary link remains"),
    ("file", '"state": "hard"', r"files second \S+\.tmp", "no temporary link remains"),
    ("authorized_key", '"path": "/srv/link"', r"files \w+ /srv/file", "the former target of a replaced link keeps its owner and mode"),
    ("lineinfile", '"backrefs": true', r"files \w+ /srv/new: 'd", "no directory is created for a file that is not written"),
    ("lineinfile", '"mode": "2750"', "result second msg", "a rewritten file keeps its setgid bit"),
    ("get_url", "/redirect/", r"(result|changed) check", "--check downloads nothing, also after a redirect"),
    ("mount", '"remounted"', "files check /srv/fstab", "--check creates no fstab"),
    ("mount", '"backup": true', r"result \w+ backup_file: ''", "`backup_file` names the backup"),
    ("setup", "Amazon", r"result \w+ ansible_facts.ansible_distribution_release", "lsb_release of this machine is not asked"),
    ("k8s.*", r'"kind": "deploy', r"failed .*Failed to find exact match|result \w+ (api_found|msg|resources)", "accepted in addition"),
    ("k8s_info", '"lister".*"wait"', r"failed .*/ 'ok'", "accepted in addition"),
    ("k8s", "from_json", r"result .*(NO_LOG|\*{8})", "the values of a kubeconfig are not masked in results"),
    ("k8s", "server_side_apply", "changed", "another field manager alone is not a change"),
    ("k8s", "delete_options", "result check", "--check sends delete_options too"),
    ("k8s_service", "", r"failed .*spec.ports|(files|result) .*last-applied", "arguments that are not given stay as they are"),
    ("k8s_service", '^(?!.*selector).*"name": "web"', "changed|files", "arguments that are not given stay as they are"),
    ("k8s_taint", "", "result", "`result` has the API's own names"),
    ("k8s_rollback", "", r"result \w+ rollback_info\[\].(body|resources)|files .*deployment.kubernetes.io/revision", "annotations stay, and --check shows the result"),
    ("user", '"docker, adm"', r"result \w+ groups", "`groups` has no spaces"),
]


def reason(module: str, case: Case, difference: str) -> str:
    """Returns why a difference is intended, or nothing."""
    for modules, task, pattern, why in RULES:
        if re.fullmatch(modules, module.rpartition(".")[2]) and re.search(task, str(case)) and re.match(pattern, difference):
            return why
    return ""
