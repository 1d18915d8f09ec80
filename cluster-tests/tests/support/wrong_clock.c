/* Preloaded into a node to skew its wall clock. ORBIT_TEST_CLOCK names a file with the offset in nanoseconds (8 bytes,
 * native byte order), which may change at any time. Other clocks are unaffected. Nothing here allocates, because the
 * node's allocator reads the clock while it initializes. That is where libfaketime hangs. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static const volatile int64_t *ahead;

static const volatile int64_t *find() {
    const char *path = getenv("ORBIT_TEST_CLOCK");
    int file = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    if (file < 0) return nullptr;
    void *mapped = mmap(nullptr, sizeof *ahead, PROT_READ, MAP_SHARED, file, 0);
    close(file);
    return mapped == MAP_FAILED ? nullptr : mapped;
}

int clock_gettime(clockid_t clock, struct timespec *now) {
    int failed = syscall(SYS_clock_gettime, clock, now);
    if (failed || clock != CLOCK_REALTIME) return failed;
    if (!ahead) ahead = find();
    if (!ahead) return 0;
    int64_t ns = now->tv_sec * 1000000000LL + now->tv_nsec + *ahead;
    now->tv_sec = ns / 1000000000LL;
    now->tv_nsec = ns % 1000000000LL;
    return 0;
}
