/* Preloaded into a node to hold up its large reads. ORBIT_TEST_READS names an abstract Unix socket. While the test
 * listens on it, each such read connects, and continues when the test closes that connection. */
#define _GNU_SOURCE
#include <errno.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <unistd.h>

static const size_t LARGE_READ_BYTES = 32 * 1024;

/* Compactions read large blocks too. */
static bool is_rocksdb_thread() {
    char name[16] = "";
    prctl(PR_GET_NAME, name);
    return strncmp(name, "rocksdb", strlen("rocksdb")) == 0;
}

static void wait_for_test(const char *name) {
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    size_t length = strnlen(name, sizeof address.sun_path - 1);
    memcpy(address.sun_path + 1, name, length);
    int connection = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (connect(connection, (struct sockaddr *)&address, offsetof(struct sockaddr_un, sun_path) + 1 + length) == 0) {
        char byte;
        while (read(connection, &byte, 1) < 0 && errno == EINTR) continue;
    }
    close(connection);
}

ssize_t pread(int file, void *buffer, size_t count, off_t offset) {
    const char *name = getenv("ORBIT_TEST_READS");
    if (name && count >= LARGE_READ_BYTES && !is_rocksdb_thread()) wait_for_test(name);
    return syscall(SYS_pread64, file, buffer, count, offset);
}

ssize_t pread64(int file, void *buffer, size_t count, off64_t offset) {
    return pread(file, buffer, count, offset);
}
