/* The oracles judge the calls of every scenario by "Guarantees", "Fencing" and "Errors" in docs/reference/files.md.
 * The linker routes each call through calls.c or names.c. Each check names the sentence that it holds the server to.
 *
 * An oracle never blocks, draws no random number, and takes nothing from the servers' heap. So it does not change the
 * run. All times are *moments*, which order events, unless their name ends in `_at`. */
#pragma once

#include "../sim.h"

#define NO_MOMENT UINT64_MAX

/* A call in flight. */
struct observed_call {
    struct fs *fs;
    uint64_t begun, begun_at;
};

/* What the oracles know of an inode. */
struct observed_file {
    struct observed_file *next;
    uint64_t id;
    uint32_t fresh_starts;       /* as in struct world, since a restore keeps the ids */
    struct byte_change *changes; /* the newest first */
    uint32_t change_count;
    uint64_t unknown_until;  /* a byte may have any value from before that moment */
    bool has_unseen_changes; /* by a restore, or by stores to a mapping, which byte_history.c judges */
    struct observed_lock *locks;
    struct fence fence;    /* of the last confirmed write that had one */
    uint64_t fence_moment; /* when that was confirmed */
    struct {
        uint64_t modified_ns, changed_ns, moment, calendar_offset;
        bool is_set_by_program;
    } times; /* the last committed ones that a call has seen */
};

struct observed_opener {
    struct observed_opener *next;
    const struct fs *fs;
    uint64_t id;
    struct observed_file *file;
    uint64_t opened_at;
    uint64_t lease;          /* the fence of its node's lease when it was opened */
    struct write_place last; /* its last write, until a call has reported its loss */
    bool owes_write_error;   /* a call that is no write has reported that loss */
    bool has_locked;
    uint64_t append; /* when the append began that has set its position, or 0 */
    uint64_t ticket; /* with world.lends */
    struct file_attributes lent_attributes;
};

/* borrowers.c. The first of each pair is false if the server must be asked, and the second follows its answer. */
bool borrower_looks_up(struct fs *fs, const struct caller *caller, const char *path,
                       struct file_attributes *attributes);
void borrower_has_asked(struct fs *fs, const struct caller *caller, const char *path);
uint64_t borrower_finds(struct fs *fs, const struct caller *caller, const char *path); /* as lent_paths_file */
bool borrower_reads(struct opener *o, struct observed_opener *observed, uint64_t offset, void *to, uint32_t bytes,
                    uint32_t *count);
void borrower_asks(struct opener *o, struct observed_opener *observed);

struct observed_open {
    struct fence fence;
    struct byte_change *truncation; /* or NULL */
};

void oracles_begin(void);

/* records.c */
uint64_t moment_now(void);
void *oracle_allocate(size_t bytes); /* zeroed */
struct observed_call call_begin(struct fs *fs);
struct observed_file *observed_file_of(uint64_t id);
struct observed_opener *observed_opener_of(const struct opener *o);
void observed_opener_end(struct observed_opener *opener);
_Noreturn void violated(const char *sentence, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* contents.c. `data` is NULL for zeros. `first` is OFFSET_UNKNOWN for an append, which then has `last` + 1 bytes. */
struct byte_change *change_begin(const struct observed_opener *by, uint64_t first, uint64_t last, const void *data,
                                 struct fence fence);
void change_buffered(struct byte_change *change, struct write_place place);
void change_committed(struct observed_file *file, struct byte_change *change, uint64_t last);
uint64_t change_moment(const struct byte_change *change); /* when it began */
void change_failed(struct byte_change *change);
void contents_sync(const struct observed_opener *opener, uint64_t begun, err_t err);
/* `sees_unsynced`: the call must show the unsynced writes of other nodes. */
void contents_check_read(const struct observed_opener *reader, struct observed_call call, uint64_t offset,
                         uint32_t wanted, struct slice found, bool sees_unsynced);
void contents_check_size(struct observed_file *file, struct observed_call call, uint64_t bytes, bool sees_unsynced);
void contents_note_position(const struct observed_opener *opener, uint64_t position); /* after its append */
void contents_check_times(struct observed_file *file, struct observed_call call, const struct file_attributes *found);
void contents_note_forgery(void);
void contents_note_setting_of_times(uint32_t which); /* of a file that is not known */

/* names.c */
void names_expect_open(struct observed_open *open); /* for the path_open that follows at once */

/* locks.c */
void locks_note_call(const struct observed_opener *opener, const struct range_lock *wanted);
void locks_note_grant(const struct observed_opener *opener, const struct file *file, const struct range_lock *granted);
void locks_note_close(const struct observed_opener *opener);
uint64_t locks_passed_on(const struct observed_opener *opener); /* when one of its locks did, or NO_MOMENT */
bool locks_are_held(const struct observed_opener *opener);

/* service.c. `since_at` is the time from which trouble of the node explains an error. */
void service_note_call(struct observed_call call, uint64_t since_at, err_t err);
