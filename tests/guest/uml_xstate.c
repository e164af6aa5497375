// Lets user-mode Linux 6.1 run on a CPU with AMX; uml_kernel.sh preloads it there.
//
// UML restores the registers of its processes from a buffer that ends before the AMX state, but the host accepts only a
// whole XSAVE area. This pads the buffer with zeros, which is the state of a process that does not use AMX.
#define _GNU_SOURCE
#include <cpuid.h>
#include <dlfcn.h>
#include <elf.h>
#include <linux/ptrace.h>
#include <string.h>
#include <sys/uio.h>

static long (*next_ptrace)(int, int, void *, void *);
// Not on the stack, because UML's kernel stacks are small.
static char area[65536];
static unsigned area_size;

__attribute__((constructor)) static void initialize(void) {
    unsigned unused;
    next_ptrace = dlsym(RTLD_NEXT, "ptrace");
    __cpuid_count(0xd, 0, unused, area_size, unused, unused);
}

long ptrace(int request, int pid, void *address, void *data) {
    const struct iovec *given = data;
    if (request != PTRACE_SETREGSET || (long)address != NT_X86_XSTATE || given->iov_len >= area_size)
        return next_ptrace(request, pid, address, data);
    struct iovec padded = {memcpy(area, given->iov_base, given->iov_len), area_size};
    return next_ptrace(request, pid, address, &padded);
}
