/* Preloaded into a node to resolve every name to 127.0.0.1 after 1.5 s. While the file `dns-down` exists in the working
 * directory, lookups fail. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <unistd.h>

int getaddrinfo(const char *, const char *service, const struct addrinfo *hints, struct addrinfo **result) {
    usleep(1500000);
    if (access("dns-down", F_OK) == 0) {
        return EAI_AGAIN;
    }
    typeof(getaddrinfo) *real = dlsym(RTLD_NEXT, "getaddrinfo");
    return real("127.0.0.1", service, hints, result);
}
