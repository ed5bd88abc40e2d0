/* What can be wrong with a machine, for tests: preloaded into a process that was started with --data-dir DIR. While there is one of
 * these files beside that folder,
 *
 *   DIR.full       no file in it takes a byte more
 *   DIR.failing    no file in it can be synced
 *   DIR.slow       a sync of an image or a published file takes three seconds
 *   DIR.tomorrow   the clock on the wall is a day ahead */

#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#define DAY_S 86400

static char folder[2048];

/* Looked up once: the clock is asked very often. */
#define REAL(name)                                   \
    static __typeof__(&name) real;                   \
    if (!real) real = (__typeof__(&name))dlsym(RTLD_NEXT, #name)

__attribute__((constructor)) static void find_folder(void) {
    static char words[65536];
    int file = open("/proc/self/cmdline", O_RDONLY | O_CLOEXEC);
    if (file < 0) return;
    ssize_t len = read(file, words, sizeof words - 1);
    close(file);
    for (char *word = words; word < words + len; word += strlen(word) + 1)
        if (!strcmp(word, "--data-dir")) {
            snprintf(folder, sizeof folder, "%s", word + strlen(word) + 1);
            return;
        }
}

static int is_so(const char *trouble) {
    char path[2100];
    if (!folder[0]) return 0;
    int saved = errno;
    snprintf(path, sizeof path, "%s.%s", folder, trouble);
    int is = access(path, F_OK) == 0;
    errno = saved;
    return is;
}

/* Whether that is so, and this is a file in the folder. */
static int concerns(int fd, const char *trouble) {
    char link[64], path[4096];
    if (!is_so(trouble)) return 0;
    int saved = errno;
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    ssize_t len = readlink(link, path, sizeof path - 1);
    errno = saved;
    size_t own = strlen(folder);
    return len > (ssize_t)own && !strncmp(path, folder, own) && path[own] == '/';
}

static int is_full(int fd) {
    if (!concerns(fd, "full")) return 0;
    errno = ENOSPC;
    return 1;
}

ssize_t write(int fd, const void *bytes, size_t len) {
    REAL(write);
    return is_full(fd) ? -1 : real(fd, bytes, len);
}
ssize_t writev(int fd, const struct iovec *parts, int count) {
    REAL(writev);
    return is_full(fd) ? -1 : real(fd, parts, count);
}
ssize_t pwrite(int fd, const void *bytes, size_t len, off_t at) {
    REAL(pwrite);
    return is_full(fd) ? -1 : real(fd, bytes, len, at);
}
ssize_t pwrite64(int fd, const void *bytes, size_t len, off64_t at) {
    REAL(pwrite64);
    return is_full(fd) ? -1 : real(fd, bytes, len, at);
}

static int fails(int fd) {
    if (!concerns(fd, "failing")) return 0;
    errno = EIO;
    return 1;
}

static int is_content(int fd) {
    char link[64], path[4096] = "";
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    return readlink(link, path, sizeof path - 1) > 0 && strstr(path, "/content");
}

int fsync(int fd) {
    REAL(fsync);
    if (concerns(fd, "slow") && is_content(fd)) sleep(3);
    return fails(fd) ? -1 : real(fd);
}
int fdatasync(int fd) {
    REAL(fdatasync);
    return fails(fd) ? -1 : real(fd);
}

int clock_gettime(clockid_t clock, struct timespec *now) {
    REAL(clock_gettime);
    int result = real(clock, now);
    if (result == 0 && clock == CLOCK_REALTIME && is_so("tomorrow")) now->tv_sec += DAY_S;
    return result;
}
