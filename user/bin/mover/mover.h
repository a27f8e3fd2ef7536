/* bin/mover saves a task's process tree in a checkpoint, and builds one from a checkpoint. The job server starts it for
 * one such step. After a failure it just ends, with the reason as its output: the job server thaws or removes the tree.
 * docs/internals/checkpoints.md has the design. */
#pragma once

#include <base/hash_table.h>
#include <jobs/checkpoint.h>
#include <os/capture.h>
#include <os/log.h>
#include <os/service.h>
#include <os/startup.h>
#include <sched/spec.h>

#include "data_steps.h"
#include "nfs_steps.h"
#include "records.h"

/* ---- main.c ---- */

struct mover {
    uint64_t task, number;
    uint64_t base; /* the checkpoint whose pages a new one may use; 0: none */
    uint32_t owner;
    uint32_t members; /* of its job, which are saved together; 0 for a single task */
    uint32_t allocation;
    enum sched_undo undo;
    bool has_reached_outside; /* since the checkpoint: it has served a client, changed a key or started work */
    const char *scratch;
    bool journaled, stays_frozen, force, is_exact;
    bool has_frozen_execs;  /* commands of `job exec`, which share its layer */
    bool has_files;         /* of a new checkpoint, which a failure removes */
    bool has_given_journal; /* to the task, so that one stays */
    handle_t authority, control;
    handle_t stream; /* of a direct move (direct.h), which has no checkpoint in /data */
    struct checkpoint_header header;
};

extern struct mover mover;

_Noreturn void fail(enum mover_status status, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Both fail with "cannot WHAT". */
void must(err_t err, const char *what);
_Noreturn void fail_with_errno(int error, const char *what);
/* `what` is a part of the checkpoint. */
_Noreturn void fail_to_read(int error, const char *what);
void *resize(void *block, size_t bytes);
/* Creates one of the task's files in /data, for its owner and the admins to read. */
int file_create(uint64_t number, const char *suffix);
/* Returns 0 or an errno value. EBADMSG: the file is too short. */
int file_read_at(int fd, void *to, size_t bytes, uint64_t offset);

static inline struct sys_result kernel(enum capture_op op, uint64_t a, uint64_t b, uint64_t c, uint64_t d)
{
    return os_capture(mover.authority, op, a, b, c, d);
}

/* ---- map.c ---- */

struct map_entry {
    struct hash_link link;
    uint64_t key[2], value;
};

struct map {
    struct hash_table table;
};

uint64_t map_get(const struct map *m, uint64_t first, uint64_t second); /* 0: there is none */
void map_set(struct map *m, uint64_t first, uint64_t second, uint64_t value);
struct map_entry *map_after(const struct map *m, const struct map_entry *e); /* visits all, from NULL */
void map_clear(struct map *m);

/* ---- image.c ---- */

#define ANY_OWNER UINT64_MAX

void image_clear(void);
void image_add(enum record_kind kind, uint64_t owner, const void *bytes, size_t count);
#define IMAGE_ADD(kind, owner, pointer) image_add(kind, owner, pointer, sizeof *(pointer))
void image_write(void);
/* Replaces the records and mover.header. Returns 0 or an errno value. */
int image_read(uint64_t number);
/* The same two for a direct move. mover.number becomes the sender's. */
void image_send(void);
void image_receive(void);

/* In an image that was read. *cursor starts at 0. NULL: no more. */
void *image_next(enum record_kind kind, uint64_t owner, size_t *cursor);
#define IMAGE_EACH(type, name, kind, owner)                                                                            \
    for (size_t name##_cursor = 0, name##_once = 1; name##_once; name##_once = 0)                                      \
        for (type * name; (name = image_next(kind, owner, &name##_cursor));)

static inline void *image_find(enum record_kind kind, uint64_t owner)
{
    return image_next(kind, owner, &(size_t){0});
}

static inline const struct record *record_of(const void *bytes)
{
    return (const struct record *)bytes - 1;
}

/* ---- reading.c. Pages are valid until the next call, and are visited in rising order. ---- */

typedef void page_visitor(uint64_t at, const void *bytes);

/* Returns the pages of the next batch, or NULL after the last. `may_end`: an object that ends has just fewer pages. */
const void *batch_read(handle_t object, struct page_batch *b, bool may_end);
uint64_t memory_each_page(handle_t memory, uint64_t offset, uint64_t end, page_visitor *visit); /* returns how many */
void file_each_page(handle_t file, uint64_t bytes, page_visitor *visit);                        /* but those of zeros */
bool page_is_zero(const void *page);

/* ---- pages.c ---- */

struct object;

void pages_begin_saving(void);
void page_hash(const void *page, uint64_t hash_out[2]);
/* Each stores or sends the pages, and in the final capture adds their records. Two return how many there are. */
uint64_t pages_save_process(handle_t process, uint64_t serial);
void pages_save_settled(void); /* ends the early copy of the processes, whose handles are still open */
uint64_t pages_save_memory(handle_t memory, uint64_t offset, uint64_t end, uint64_t id);
void pages_save_fixed(const struct object *o, uint64_t offset, uint64_t end);
void pages_save_file(handle_t file, uint64_t bytes, uint64_t id);

void pages_begin_loading(void);
bool pages_are_those_of(uint64_t id, int fd, uint64_t bytes);
typedef err_t page_sink(handle_t to, uint64_t at, const void *bytes, uint32_t pages);
void pages_load(uint64_t id, page_sink *sink, handle_t to);

/* ---- packs.c. These block. ---- */

#define BLOCK_PAGES 16u

/* NULL: there is none that no other process would be ended for. It is zeroed, and is never freed. */
void *spare_memory(size_t bytes);
void pack_create(void);
/* While they are held, new pages stay in memory as far as there is some. */
void pack_hold(bool held);
uint32_t pack_add(const void *page); /* returns its slot */
void pack_finish(void);
/* 0: the file cannot be used. */
uint64_t pack_slots(uint64_t number);
/* `index` is one of checkpoint_header.packs. The rest of the page's block follows it. They are valid until the next
 * call, and are not checked yet. */
const void *pack_page(uint32_t index, uint32_t slot);
const void *pack_peek(uint32_t index, uint32_t slot); /* NULL: it cannot be read */

/* ---- servers.c ---- */

/* A server of this node with a user's rights. The handle stays the mover's. HANDLE_NONE: there is no such server. */
handle_t server_for(enum server_kind server, uint32_t user);
/* SERVERS: none of them. */
enum server_kind server_of(uint64_t serial, uint64_t badge);
err_t server_load(handle_t object, enum saved_kind what, uint64_t subject, const void *record, size_t bytes,
                  handle_t related, uint64_t *number_out, handle_t *made_out);

/* ---- save.c, and its parts save_objects.c and save_endpoints.c ---- */

/* A kernel object that the tree refers to. */
struct object {
    struct captured_object info;
    uint64_t id;
    handle_t copy;
    uint32_t rights;     /* of all handles to it */
    uint32_t references; /* from the tree */
    enum memory_role role;
    bool has_handle, has_live_view; /* of Memory: a region would show what others store */
    bool has_storing_view;          /* and one could store to it */
    uint32_t watches;
};

struct capture {
    bool final; /* else it only finds out whether the task can be saved, and what memory it has */
    struct object *objects;
    size_t count;
    struct map index;   /* of `objects`, plus 1, by serial and badge */
    struct map present; /* the serials of the tree's Budgets, Processes and Threads */
    struct map shown;   /* the serials of Memory that the task's files have */
};

extern struct capture capture;

#define EACH_OBJECT(o) for (struct object *o = capture.objects; o < capture.objects + capture.count; o++)

void task_save(uint64_t ran_ms);
void let_task_run(void); /* may block for a moment, unless the task is frozen */
/* The task cannot be saved, unless the obstacle goes within a moment. */
_Noreturn void refuse(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* It cannot be saved at this instant. Both thaw it, and start the capture again. */
_Noreturn void try_again(const char *reason);

/* An answer to capture.save. */
struct answer {
    uint64_t next;
    uint32_t bytes;
    handle_t related;
    alignas(8) uint8_t record[3900];
};

/* False: E_NOT_FOUND. Refuses the checkpoint if the server does. */
bool server_save(handle_t object, enum saved_kind what, uint64_t subject, uint64_t index, struct answer *out);

void process_save(handle_t process, uint64_t budget);
void watches_save(handle_t process);
/* After endpoints_save(). Returns how many pages the task's own Memory has. */
uint64_t objects_save(void);
void objects_save_fixed(void); /* they do not change, so the task may run meanwhile */
void objects_clear(void);

void endpoints_save(void);
void require_own(const struct object *o, const char *what); /* else it tries again, with that reason */
void nodes_save(bool with_records, bool with_contents);

/* ---- restore.c, and its parts restore_files.c and restore_endpoints.c ---- */

void task_restore(void);
void restored_set(uint64_t id, handle_t handle);
handle_t restored(uint64_t id); /* HANDLE_NONE: not yet */
handle_t make_ended(const struct captured_object *object);

/* After a lock was taken again. If it is a flock, its loss kills the task's programs that have the file. */
void lock_guard(handle_t file, const struct saved_lock *lock);
void layers_restore(void);
void nodes_restore(void);
handle_t node_memory(uint64_t serial);
handle_t file_restore(const struct endpoint_record *endpoint, const struct saved_file *file);
void nodes_finish(void);

/* HANDLE_NONE: the endpoint has no name in /data or on NFS. `reference` binds a socket. */
handle_t proxy_restore(uint64_t id, handle_t reference);

handle_t queue_restore(const struct saved_file *saved); /* these two: queues.c */
void queues_finish(void);

void sockets_note_pause(void); /* in the log of a task that may have missed datagrams */
void sockets_create(void);
handle_t socket_reference_for(uint64_t badge);
void endpoints_restore(const struct map *members);

/* data/kept.c. Whether the task's owner may read the file through one of its groups. */
bool owner_reads_as_member(const struct file_attributes *a);
