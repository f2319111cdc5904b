/* Lets etcd 3.5 stand in for 3.6. It accepts the flags that kubeadm gives to 3.6, and refuses an old flag next to its
 * successor, as 3.6 does. */
#define _GNU_SOURCE
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* The beginning of each flag in 3.6, and in 3.5. */
static const char *const RENAMED[][2] = {
    {"--feature-gates=InitialCorruptCheck=", "--experimental-initial-corrupt-check="},
    {"--watch-progress-notify-interval=", "--experimental-watch-progress-notify-interval="},
};

static int begins(const char *word, const char *start) { return strncmp(word, start, strlen(start)) == 0; }

int main(int count, char **arguments) {
    for (size_t flag = 0; flag < sizeof RENAMED / sizeof RENAMED[0]; flag++) {
        const char *new = RENAMED[flag][0], *old = RENAMED[flag][1];
        int has_new = 0, has_old = 0;
        for (int index = 1; index < count; index++) {
            has_old |= begins(arguments[index], old);
            if (!begins(arguments[index], new)) continue;
            has_new = 1;
            if (asprintf(&arguments[index], "%s%s", old, strrchr(arguments[index], '=') + 1) < 0) return 1;
        }
        if (has_new && has_old) {
            fprintf(stderr, "invalid configuration: cannot set %s and %s at the same time\n", old, new);
            return 1;
        }
    }
    execv(PROGRAM, arguments);
    perror(PROGRAM);
    return 1;
}
