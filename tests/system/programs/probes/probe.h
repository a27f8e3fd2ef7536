/* Probes print what calls return. tests/system/support/probes.py compares the output on Shoal with that on Linux.
 *
 * Rules:
 * - Each GROUP runs in its own process, process group and empty working directory, with umask 022.
 * - A probe prints only what is equal on every Linux host: no address, id, time or number of a flag.
 * - A group with root_ in its name needs root on the host.
 * - SDK is defined in the SDK program. Probes that it leaves out use the LINUX forms, or are in a group linux_NAME. */
#pragma once

#include <errno.h>
#include <stdbool.h>
#include <stddef.h>

struct probe_group {
    const char *name;
    void (*run)(void);
    struct probe_group *next;
};

void probe_register(struct probe_group *group);
long probe_print(const char *text, long value, bool shows_value, const char *on_shoal);
/* Labels the following probes, as in a loop. */
void probe_label(const char *format, ...) __attribute__((format(printf, 1, 2)));
extern void *bad;                 /* an inaccessible page; the page before it is writable */
extern const char *probe_program; /* with the arguments `--exit N`, it only exits */

#define GROUP(name)                                                                                                    \
    static void group_##name(void);                                                                                    \
    __attribute__((constructor)) static void register_##name(void)                                                     \
    {                                                                                                                  \
        static struct probe_group group = {#name, group_##name, NULL};                                                 \
        probe_register(&group);                                                                                        \
    }                                                                                                                  \
    static void group_##name(void)

#define PROBE(text, call, shows_value, on_shoal) (errno = 0, probe_print(text, (long)(call), shows_value, on_shoal))
/* These return the value. They print errno's name for -1. Otherwise P prints the value, and OK prints "ok". */
#define P(...)  PROBE(#__VA_ARGS__, (__VA_ARGS__), true, "")
#define OK(...) PROBE(#__VA_ARGS__, (__VA_ARGS__), false, "")
/* For a function that returns an error number. */
#define ERR(...) PROBE(#__VA_ARGS__, (errno = (__VA_ARGS__)) ? -1 : 0, true, "")
/* For a difference that the manual states, or a result that depends on the host: Shoal must print `on_shoal`. */
#define FIXED(on_shoal, ...) PROBE(#__VA_ARGS__, (__VA_ARGS__), true, #on_shoal)

#ifdef SDK
#define LINUX(...)       ((void)0)
#define LINUX_OK(...)    ((void)0)
#define LINUX_FIXED(...) ((void)0)
#else
#include <sys/syscall.h>
#define LINUX(...)                 PROBE("linux: " #__VA_ARGS__, (__VA_ARGS__), true, "")
#define LINUX_OK(...)              PROBE("linux: " #__VA_ARGS__, (__VA_ARGS__), false, "")
#define LINUX_FIXED(on_shoal, ...) PROBE("linux: " #__VA_ARGS__, (__VA_ARGS__), true, #on_shoal)
#define RAW(name, ...)             syscall(SYS_##name, ##__VA_ARGS__)
#endif
