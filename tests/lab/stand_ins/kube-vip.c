// Stands in for kube-vip: it holds an address while the API server of its node answers. A file lock is its Lease, which it can release only
// while that server runs. It appends "released" or "expired" to a log when it loses the address.
#include <arpa/inet.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#define LEASE_SECONDS 15
#define REMOVE "busybox ip address del $address/32 dev host0"

static volatile sig_atomic_t is_terminated;

static void terminate(int number) { is_terminated = number; }

static int has_api_server(void) {
    struct sockaddr_in server = {.sin_family = AF_INET, .sin_port = htons(6443), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int connection = socket(AF_INET, SOCK_STREAM, 0);
    int is_open = connect(connection, (struct sockaddr *)&server, sizeof server) == 0;
    close(connection);
    return is_open;
}

int main(void) {
    int lease = open("/shared/kube-vip.lock", O_CREAT | O_RDWR | O_CLOEXEC, 0600);
    signal(SIGTERM, terminate);
    while (!has_api_server() || flock(lease, LOCK_EX | LOCK_NB) != 0) {
        if (is_terminated) return 0;
        sleep(1);
    }

    if (system("busybox ip address add $address/32 dev host0; busybox arping -U -c 1 -w 1 -I host0 $address") < 0) return 1;
    while (has_api_server() && !is_terminated) usleep(200000);

    if (has_api_server()) return system(REMOVE "; echo released >>/shared/kube-vip.log");
    sleep(LEASE_SECONDS);
    return system(REMOVE "; echo expired >>/shared/kube-vip.log");
}
