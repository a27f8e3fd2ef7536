/* newlib's, with continued children, waitid and resource usage. */
#pragma once
#include_next <sys/wait.h>

#include <signal.h>

#define WSTOPPED        WUNTRACED
#define WEXITED         4
#define WCONTINUED      8
#define WNOWAIT         16
#define WIFCONTINUED(w) ((w) == 0xffff)
#define WCOREDUMP(w)    ((w) & 0x80)

typedef enum { P_ALL, P_PID, P_PGID, P_PIDFD } idtype_t;
struct rusage;

int waitid(idtype_t type, id_t id, siginfo_t *info, int options);
pid_t wait3(int *status, int options, struct rusage *usage);
pid_t wait4(pid_t pid, int *status, int options, struct rusage *usage);
