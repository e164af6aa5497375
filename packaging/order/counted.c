/* Lets every process of the daemon run under callgrind; loaded by count.sh. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <valgrind/callgrind.h>

/* The daemon starts itself by a name that means valgrind there. */
int posix_spawnp(pid_t *child, const char *file, const posix_spawn_file_actions_t *actions, const posix_spawnattr_t *how,
                 char *const words[], char *const environment[]) {
    typeof(posix_spawnp) *spawn = dlsym(RTLD_NEXT, "posix_spawnp");
    char *counted[64] = {"valgrind", "--tool=callgrind", getenv("COUNTED")};
    if (strcmp(file, "/proc/self/exe") != 0)
        return spawn(child, file, actions, how, words, environment);
    for (int nth = 1; nth < 61 && words[nth]; nth++)
        counted[nth + 2] = words[nth];
    return spawn(child, counted[0], actions, how, counted, environment);
}

/* valgrind keeps the last signal for itself. */
int __libc_current_sigrtmax(void) { return 63; }

/* SIGURG ends a part. */
static void dump(int number) { CALLGRIND_DUMP_STATS; }
__attribute__((constructor)) static void begin(void) { signal(SIGURG, dump); }

/* What ran before a process first gave its memory back is not mapped any more, and so does not count. */
int malloc_trim(size_t spare) {
    static int times;
    if (times++ == 0)
        CALLGRIND_ZERO_STATS;
    return 0;
}
