/* Linux's extensions for processes, with Linux's numbers. Their symbols have a prefix, so a program that brings
 * functions of these names still links. */
#pragma once

#include <stdint.h>
#include <sys/types.h>

pid_t gettid(void) __asm__("__shoal_gettid");
int setfsuid(uid_t id) __asm__("__shoal_setfsuid");
int setfsgid(gid_t id) __asm__("__shoal_setfsgid");

#define PR_SET_PDEATHSIG       1
#define PR_GET_PDEATHSIG       2
#define PR_GET_DUMPABLE        3
#define PR_SET_DUMPABLE        4
#define PR_GET_KEEPCAPS        7
#define PR_SET_KEEPCAPS        8
#define PR_GET_TIMING          13
#define PR_SET_TIMING          14
#define PR_SET_NAME            15
#define PR_GET_NAME            16
#define PR_GET_SECCOMP         21
#define PR_CAPBSET_READ        23
#define PR_CAPBSET_DROP        24
#define PR_GET_TSC             25
#define PR_GET_SECUREBITS      27
#define PR_SET_SECUREBITS      28
#define PR_SET_TIMERSLACK      29
#define PR_GET_TIMERSLACK      30
#define PR_SET_CHILD_SUBREAPER 36
#define PR_GET_CHILD_SUBREAPER 37
#define PR_SET_NO_NEW_PRIVS    38
#define PR_GET_NO_NEW_PRIVS    39
#define PR_SET_THP_DISABLE     41
#define PR_GET_THP_DISABLE     42
#define PR_CAP_AMBIENT         47

#define PR_TIMING_STATISTICAL    0
#define PR_TSC_ENABLE            1
#define PR_CAP_AMBIENT_IS_SET    1
#define PR_CAP_AMBIENT_RAISE     2
#define PR_CAP_AMBIENT_LOWER     3
#define PR_CAP_AMBIENT_CLEAR_ALL 4

#define SECBIT_NOROOT                      1
#define SECBIT_NOROOT_LOCKED               2
#define SECBIT_NO_SETUID_FIXUP             4
#define SECBIT_NO_SETUID_FIXUP_LOCKED      8
#define SECBIT_KEEP_CAPS                   16
#define SECBIT_KEEP_CAPS_LOCKED            32
#define SECBIT_NO_CAP_AMBIENT_RAISE        64
#define SECBIT_NO_CAP_AMBIENT_RAISE_LOCKED 128

int prctl(int option, ...) __asm__("__shoal_prctl");

/* Root starts with these. */
#define CAP_CHOWN            0
#define CAP_DAC_OVERRIDE     1
#define CAP_DAC_READ_SEARCH  2
#define CAP_FOWNER           3
#define CAP_FSETID           4
#define CAP_KILL             5
#define CAP_SETGID           6
#define CAP_SETUID           7
#define CAP_SETPCAP          8
#define CAP_NET_BIND_SERVICE 10
#define CAP_IPC_LOCK         14
#define CAP_IPC_OWNER        15
#define CAP_SYS_CHROOT       18
#define CAP_SYS_TIME         25

#define CAP_LAST_CAP 40

#define _LINUX_CAPABILITY_VERSION_1 0x19980330
#define _LINUX_CAPABILITY_VERSION_2 0x20071026
#define _LINUX_CAPABILITY_VERSION_3 0x20080522

typedef struct __user_cap_header_struct {
    uint32_t version;
    int pid;
} *cap_user_header_t;

/* Version 1 has one of these, and the others have two. */
typedef struct __user_cap_data_struct {
    uint32_t effective, permitted, inheritable;
} *cap_user_data_t;

int capget(cap_user_header_t header, cap_user_data_t sets) __asm__("__shoal_capget");
int capset(cap_user_header_t header, const struct __user_cap_data_struct *sets) __asm__("__shoal_capset");

#define SI_LOAD_SHIFT 16

struct sysinfo {
    long uptime;
    unsigned long loads[3], totalram, freeram, sharedram, bufferram, totalswap, freeswap;
    unsigned short procs;
    unsigned long totalhigh, freehigh;
    unsigned mem_unit;
};

int sysinfo(struct sysinfo *info) __asm__("__shoal_sysinfo");
