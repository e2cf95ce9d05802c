/* Reports 128 cores to every library of a process that has this file in LD_PRELOAD. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define CORES 128
static char CORE_LIST[] = "0-127\n";

int sched_getaffinity(pid_t pid, size_t size, cpu_set_t *set) {
    if (size < CORES / 8) {
        errno = EINVAL;
        return -1;
    }
    memset(set, 0, size);
    memset(set, 255, CORES / 8);
    return 0;
}

int get_nprocs(void) { return CORES; }

long sysconf(int key) {
    long (*original)(int) = dlsym(RTLD_NEXT, "sysconf");
    return key == _SC_NPROCESSORS_CONF || key == _SC_NPROCESSORS_ONLN ? CORES : original(key);
}

/* OpenCV also reads the kernel's lists of cores. */
FILE *fopen64(const char *path, const char *mode) {
    FILE *(*original)(const char *, const char *) = dlsym(RTLD_NEXT, "fopen64");
    if (!strstr(path, "system/cpu/online") && !strstr(path, "cpuset.cpus")) return original(path, mode);
    FILE *list = tmpfile();
    fputs(CORE_LIST, list);
    rewind(list);
    return list;
}
