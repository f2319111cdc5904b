/* Starts an old CoreDNS with the Corefile of a newer kubeadm. It does not know the option `disable` of its cache, and
 * the lab has no server in which `loop` could look for one. */
#define _GNU_SOURCE
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

int main(int count, char **arguments) {
    char line[4096], path[32];
    for (int index = 1; index + 1 < count; index++) {
        if (strcmp(arguments[index], "-conf") != 0) continue;
        FILE *original = fopen(arguments[index + 1], "r");
        /* The container's file system is read-only. */
        int copy = memfd_create("Corefile", 0);
        if (!original || copy < 0) break;
        while (fgets(line, sizeof line, original)) {
            const char *word = line + strspn(line, " \t");
            if (strncmp(word, "disable ", 8) != 0 && strcmp(word, "loop\n") != 0) dprintf(copy, "%s", line);
        }
        snprintf(path, sizeof path, "/proc/self/fd/%d", copy);
        arguments[index + 1] = path;
    }
    execv(PROGRAM, arguments);
    perror(PROGRAM);
    return 1;
}
