/* Fails one sync of a write-ahead log with EIO once the file named by ORBIT_TEST_FAIL_SYNC exists, and removes that
 * file. Later syncs succeed, as they do on Linux after the kernel has dropped the dirty pages. */
#define _GNU_SOURCE
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static int is_write_ahead_log(int file) {
    char link[32], path[PATH_MAX];
    snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    ssize_t length = readlink(link, path, sizeof path);
    return length > 4 && memcmp(path + length - 4, ".log", 4) == 0;
}

static int sync_or_fail(long call, int file) {
    const char *trigger = getenv("ORBIT_TEST_FAIL_SYNC");
    /* Only one thread can remove the trigger. */
    if (trigger && access(trigger, F_OK) == 0 && is_write_ahead_log(file) && unlink(trigger) == 0) {
        errno = EIO;
        return -1;
    }
    return syscall(call, file);
}

int fsync(int file) { return sync_or_fail(SYS_fsync, file); }

int fdatasync(int file) { return sync_or_fail(SYS_fdatasync, file); }
