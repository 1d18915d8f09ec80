/* Preloaded into a simulation to make randomness and the system clock deterministic. Random bytes depend only on
 * ORBIT_SIM_SEED, so hash maps also have the same order in every run. The system clock advances only when it is read,
 * because some libraries expire entries by it, regardless of simulated time. Only one thread may call these. */
#include <stdint.h>
#include <stdlib.h>
#include <sys/types.h>
#include <time.h>

static uint64_t state;
static bool seeded;

static uint64_t next() {
    if (!seeded) {
        const char *seed = getenv("ORBIT_SIM_SEED");
        state = seed ? strtoull(seed, nullptr, 10) : 0;
        seeded = true;
    }
    uint64_t z = state += 0x9e3779b97f4a7c15u;
    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9u;
    z = (z ^ (z >> 27)) * 0x94d049bb133111ebu;
    return z ^ (z >> 31);
}

ssize_t getrandom(void *to, size_t length, [[maybe_unused]] unsigned flags) {
    uint64_t bits = 0;
    for (size_t at = 0; at < length; at++) {
        if (at % 8 == 0) bits = next();
        ((uint8_t *)to)[at] = (uint8_t)(bits >> (at % 8 * 8));
    }
    return (ssize_t)length;
}

int getentropy(void *to, size_t length) {
    getrandom(to, length, 0);
    return 0;
}

/* The monotonic clock starts near 0, so a real wait for such a deadline returns at once. */
int clock_gettime(clockid_t clock, struct timespec *now) {
    static uint64_t looks;
    looks++;
    now->tv_sec = (clock == CLOCK_REALTIME ? 1700000000 : 1) + (time_t)(looks / 1000000);
    now->tv_nsec = (long)(looks % 1000000) * 1000;
    return 0;
}
