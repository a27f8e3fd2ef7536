/* What System V segments, semaphore sets and message queues share.
 *
 * - An object is a hidden file in /dev/shm that begins with its struct ipc_perm. The file has one name for its id and
 *   one for its key. `family` is a part of both.
 * - A call on a set or a queue maps the file and takes its lock. A process can be killed at any time, so each change
 *   takes effect with one store, and waiters are woken before it.
 * - A thread that has to wait puts its request in the object. Every call serves those requests before it does anything
 *   else, so neither a later operation nor the removal takes back what a waiter could have had.
 * - Programs of the 0.4 SDK share the objects, so their layouts stay. Those programs know no requests. They, and
 *   waiters whose request did not fit, try again after each change.
 * - Files are used through handles, so no call needs a descriptor.
 * - Whoever may write an object can write any bytes to it, so numbers in it are checked before they serve as indexes.
 */
#pragma once

#include <abi/held_locks.h>
#include <shoal/runtime.h>
#include <shoal/sysv_survey.h>
#include <sys/ipc.h>

#include "memory/mapping.h"

#define SYSV_PATH_BYTES 48

/* These return -1 and set errno on failure. */
const char *sysv_path(char path[SYSV_PATH_BYTES], const char *family, const char *kind, int number);
struct ipc_perm sysv_permissions(key_t key, int flags);
/* Opens an object's file, and reads its first `bytes`. EINVAL: it is shorter. */
int sysv_open(const char *path, bool writes, void *start_out, uint32_t bytes, handle_t *file_out);
int sysv_write(handle_t file, uint64_t offset, const void *from, uint32_t bytes);
struct sysv_contents {
    struct ipc_perm *start;
    size_t start_bytes;
    uint64_t bytes; /* 0: it cannot be created with the caller's arguments */
    mode_t file_mode;
    bool is_sparse;
};
/* The id of the object that has the key in `contents`, or of a new one. */
int sysv_get(const char *family, int flags, const struct sysv_contents *contents, bool *is_new_out);
int sysv_remove(const char *family, int id, key_t key);
int sysv_id_at(const char *family, int index);

/* ---- sets and queues. These return 0 or an errno value. ---- */

struct sysv_object {
    struct ipc_perm permissions;
    uint32_t lock, changes; /* futexes */
    uint32_t removed;
    uint32_t served; /* `changes` when the requests were last served */
    time_t changed_s;
};

struct sysv_visit {
    handle_t file;
    void *object; /* begins with a struct sysv_object */
    uint64_t bytes;
};

enum sysv_access { SYSV_OWN = 01000, SYSV_READ = 4, SYSV_WRITE = 2, SYSV_EXECUTE = 1 };

/* The file's mode keeps accounts apart. This applies the object's mode to the ids that a process has chosen. */
int sysv_check_access(const struct ipc_perm *p, unsigned access);
/* IPC_SET, for permissions in memory and the object's file. */
int sysv_set_permissions(struct ipc_perm *p, const struct ipc_perm *wanted, handle_t file, mode_t file_mode);

/* Reading needs the lock, so only those who may write can open the file. */
mode_t sysv_file_mode(mode_t mode);
/* The `access` that the flags of semget or msgget ask for. */
unsigned sysv_access_of(int flags);
/* Maps and locks the object, and holds signals. After success, sysv_leave must follow. */
int sysv_enter(const char *family, int id, unsigned access, size_t least_bytes, struct sysv_visit *v);
void sysv_leave(const struct sysv_visit *v);
void sysv_announce(const struct sysv_visit *v);
/* Blocks without the lock until something changes or the deadline passes. EIDRM, EINTR. `thread` is NULL, or the word
 * of a request that holds the thread's id. It becomes HELD_OWNER_DIED if the thread ends in its sleep. */
int sysv_await(const struct sysv_visit *v, uint64_t deadline, int32_t *thread);
bool sysv_has_ended(pid_t pid);
/* Runs a call that may block. A signal handler ends it with EINTR, whatever SA_RESTART says. */
int sysv_run(int (*call)(void *context), void *context);
int sysv_set(const struct sysv_visit *v, const struct ipc_perm *wanted);
int sysv_destroy(const char *family, int id, const struct sysv_visit *v);
