/* Lets every process of the daemon run under callgrind; loaded by count.sh. */
#define _GNU_SOURCE
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <valgrind/callgrind.h>

/* The daemon starts itself by a name that means valgrind there. */
int execvp(const char *file, char *const words[]) {
    char *counted[64] = {"valgrind", "--tool=callgrind", getenv("COUNTED")};
    if (strcmp(file, "/proc/self/exe") != 0)
        return execvpe(file, words, environ);
    for (int nth = 1; nth < 61 && words[nth]; nth++)
        counted[nth + 2] = words[nth];
    return execvpe(counted[0], counted, environ);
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
