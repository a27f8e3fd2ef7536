/* /proc/PID/mem and auxv. An open `mem` is an empty file, which holds only the position. It belongs to the program that
 * ran when it was opened, and has no bytes once that has ended or called exec. */
#include <fcntl.h>
#include <idl/tracing.h>
#include <sys/param.h>
#include <unistd.h>

#include "../ptrace/peek.h"
#include "proc.h"

static int open_program(pid_t pid, struct shown_program *out)
{
    const err_t err = tracing_open(shoal_process_server(), DEADLINE_NEVER, (uint32_t)pid, out, sizeof *out, NULL);
    return err == E_NOT_PERMITTED ? EACCES : (int)-tracing_result(err);
}

int proc_memory_open(pid_t pid, struct note *note)
{
    struct shown_program program = {0};
    const int error = open_program(pid, &program);
    note->kind = NOTE_PROC_MEMORY;
    note->memory = (struct noted_memory){pid, program.id};
    return error;
}

long proc_memory_copy(int fd, const struct note *note, const struct iovec *pieces, int count, off_t offset, bool writes)
{
    const struct peek peek = {note->memory.pid, note->memory.program, writes ? PEEK_FORCE : PEEK_READ};
    const off_t start = offset < 0 ? lseek(fd, 0, SEEK_CUR) : offset;
    long total = 0;
    if (note->proc_access == (writes ? O_RDONLY : O_WRONLY))
        return -EBADF;
    for (const struct iovec *p = guest_pieces(pieces, count, !writes); p < pieces + count; p++) {
        const long copied = peek_copy(&peek, (uint64_t)start + (uint64_t)total, p->iov_base, p->iov_len);
        total += MAX(copied, 0);
        if (copied == (long)p->iov_len)
            continue;
        if (!total && copied != -ESRCH)
            return copied ? copied : -EIO;
        break;
    }
    if (offset < 0)
        lseek(fd, start + total, SEEK_SET);
    return total;
}

long proc_read_at_end(int fd, const struct iovec *pieces, int count, off_t offset)
{
    const struct note *note = note_of(fd);
    return note && note->kind == NOTE_PROC_MEMORY ? proc_memory_copy(fd, note, pieces, count, offset, false) : 0;
}

int write_auxiliary(FILE *to, const struct proc_subject *s)
{
    struct shown_program program;
    char vector[1024];
    if (s->pid == getpid()) { /* needs no server */
        if (can_read(layout.auxiliary, layout.auxiliary_bytes))
            fwrite(layout.auxiliary, 1, layout.auxiliary_bytes, to);
        return 0;
    }
    const int error = open_program(s->pid, &program);
    const long bytes = error ? -error
                             : peek_copy(&(struct peek){s->pid, program.id, PEEK_READ}, program.auxiliary.address,
                                         vector, MIN(program.auxiliary.bytes, sizeof vector));
    if (bytes < 0)
        return (int)-bytes;
    fwrite(vector, 1, (size_t)bytes, to);
    return 0;
}
