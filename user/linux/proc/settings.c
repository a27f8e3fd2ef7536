/* The files of /proc/PID that the process itself can write. The two numbers are hints, and have no effect. */
#include <os/startup.h>
#include <os/syscall.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "proc.h"

enum { OOM_ADJUSTMENT_MAX = 1000, DUMP_FILTER_DEFAULT = 0x33, DUMP_FILTER_BITS = 0x1ff };

static long oom_adjustment, dump_filter = DUMP_FILTER_DEFAULT;

int set_thread_name(const struct proc_subject *s, const char *text)
{
    const pid_t id = s->number ? s->number : s->pid;
    runtime_lock();
    for (struct task *t = tasks; t; t = t->next)
        if (t->id == id)
            strlcpy(t->name, text, sizeof t->name);
    runtime_unlock();
    if (id == s->pid)
        os_control(os_process(), OP_PROCESS_NAME, (uint64_t)text, strnlen(text, TASK_NAME_BYTES - 1), 0, 0);
    return 0;
}

static bool parse(const char *text, long least, long most, long *value_out)
{
    char *end;
    *value_out = strtol(text, &end, 0);
    return end != text && !end[strspn(end, " \n")] && *value_out >= least && *value_out <= most;
}

int set_oom_adjustment(const struct proc_subject *s, const char *text)
{
    long value;
    if (!parse(text, -OOM_ADJUSTMENT_MAX, OOM_ADJUSTMENT_MAX, &value))
        return EINVAL;
    if (value < 0 && value < oom_adjustment && geteuid())
        return EACCES;
    oom_adjustment = value;
    return 0;
}

int write_oom_adjustment(FILE *to, const struct proc_subject *s)
{
    fprintf(to, "%ld\n", s->pid == getpid() ? oom_adjustment : 0);
    return 0;
}

int set_dump_filter(const struct proc_subject *s, const char *text)
{
    long value;
    if (!parse(text, 0, UINT32_MAX, &value))
        return EINVAL;
    dump_filter = value & DUMP_FILTER_BITS;
    return 0;
}

int write_dump_filter(FILE *to, const struct proc_subject *s)
{
    fprintf(to, "%08lx\n", s->pid == getpid() ? dump_filter : DUMP_FILTER_DEFAULT);
    return 0;
}
