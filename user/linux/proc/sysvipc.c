/* /proc/sysvipc, and the limits of System V objects. The tables omit the objects that the caller may not read. */
#include <shoal/sysv_survey.h>
#include <sys/msg.h>
#include <sys/param.h>
#include <sys/sem.h>
#include <sys/shm.h>

#include "proc.h"

static void write_identity(FILE *to, int id, const struct ipc_perm *p)
{
    fprintf(to, "%10d %10d  %4o", p->key, id, p->mode);
}

static void write_owners(FILE *to, const struct ipc_perm *p)
{
    fprintf(to, " %5u %5u %5u %5u", p->uid, p->gid, p->cuid, p->cgid);
}

static void write_segment(int id, const struct stat *file, void *to)
{
    struct shmid_ds s;
    const uint64_t resident = MAX((uint64_t)file->st_blocks * 512, PAGE_BYTES) - PAGE_BYTES; /* without the header */
    if (shmctl(id, IPC_STAT, &s))
        return;
    write_identity(to, id, &s.shm_perm);
    fprintf(to, " %21zu %5d %5d  %5lu", s.shm_segsz, s.shm_cpid, s.shm_lpid, s.shm_nattch);
    write_owners(to, &s.shm_perm);
    fprintf(to, " %10ld %10ld %10ld %21lu %21d\n", s.shm_atime, s.shm_dtime, s.shm_ctime, resident, 0);
}

static void write_set(int id, const struct stat *file, void *to)
{
    struct semid_ds s;
    if (semctl(id, 0, IPC_STAT, &s))
        return;
    write_identity(to, id, &s.sem_perm);
    fprintf(to, " %10lu", s.sem_nsems);
    write_owners(to, &s.sem_perm);
    fprintf(to, " %10ld %10ld\n", s.sem_otime, s.sem_ctime);
}

static void write_queue(int id, const struct stat *file, void *to)
{
    struct msqid_ds q;
    if (msgctl(id, IPC_STAT, &q))
        return;
    write_identity(to, id, &q.msg_perm);
    fprintf(to, "  %10lu %10lu %5d %5d", q.msg_cbytes, q.msg_qnum, q.msg_lspid, q.msg_lrpid);
    write_owners(to, &q.msg_perm);
    fprintf(to, " %10ld %10ld %10ld\n", q.msg_stime, q.msg_rtime, q.msg_ctime);
}

int write_segments(FILE *to, const struct proc_subject *unused)
{
    fputs("       key      shmid perms                  size  cpid  lpid nattch   uid   gid  cuid  cgid"
          "      atime      dtime      ctime                   rss                  swap\n",
          to);
    return shoal_sysv_survey(SYSV_SEGMENTS, write_segment, to) < 0 ? errno : 0;
}

int write_sets(FILE *to, const struct proc_subject *unused)
{
    fputs("       key      semid perms      nsems   uid   gid  cuid  cgid      otime      ctime\n", to);
    return shoal_sysv_survey(SYSV_SETS, write_set, to) < 0 ? errno : 0;
}

int write_queues(FILE *to, const struct proc_subject *unused)
{
    fputs("       key      msqid perms      cbytes       qnum lspid lrpid   uid   gid  cuid  cgid"
          "      stime      rtime      ctime\n",
          to);
    return shoal_sysv_survey(SYSV_QUEUES, write_queue, to) < 0 ? errno : 0;
}

void write_segment_limit(FILE *to, const struct proc_subject *unused, int offset)
{
    struct shminfo limits;
    if (shmctl(0, IPC_INFO, (struct shmid_ds *)&limits) >= 0)
        fprintf(to, "%lu\n", *(unsigned long *)((char *)&limits + offset));
}

void write_queue_limit(FILE *to, const struct proc_subject *unused, int offset)
{
    struct msginfo limits;
    if (msgctl(0, IPC_INFO, (struct msqid_ds *)&limits) >= 0)
        fprintf(to, "%d\n", *(int *)((char *)&limits + offset));
}

int write_set_limits(FILE *to, const struct proc_subject *unused)
{
    struct seminfo limits;
    if (semctl(0, 0, IPC_INFO, &limits) < 0)
        return errno;
    fprintf(to, "%d\t%d\t%d\t%d\n", limits.semmsl, limits.semmns, limits.semopm, limits.semmni);
    return 0;
}
