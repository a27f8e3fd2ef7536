/* What the models of a task (test_undo_model.c) and of a job (job_model.c) share: pictures of the file system, and the
 * rules that compare them. */
#pragma once

#include "machine.h"

#include "sim.h"

#define WORK       "/w"
#define FIRST_BYTE 0x80u /* of the task; others write letters */
#define ITEMS      1024u
#define PATH_BYTES 160u

struct item {
    uint64_t directory, inode, bytes, modified_ns, sum, xattrs_sum;
    uint64_t fresh_bytes; /* that the task has written since its checkpoint */
    uint32_t kind, mode;
    bool is_kept; /* in the folder of an undo */
    char name[32], path[PATH_BYTES];
};

struct tree {
    struct item at[ITEMS];
    uint32_t count;
};

#define EACH_ITEM(n, tree) for (const struct item *n = (tree)->at; n < (tree)->at + (tree)->count; n++)

/* What other programs have done to an inode since the checkpoint. */
struct touched {
    uint64_t inode, sum, directory;
    bool is_written, is_moved;
    bool has_lost_older_name; /* one that it had at the checkpoint */
    char name[32];
};

extern uint32_t home;                /* the node with the request handlers and the mover */
extern uint8_t fresh;                /* the byte that is written since the checkpoint */
extern struct tree saved, lost, now; /* at the checkpoint, before the undo, and after it */
extern struct touched touched[ITEMS];
extern uint32_t touched_count;

/* ---- model.c ---- */

void trace(const char *who, const char *what, const char *path, const char *to, err_t err);
struct fs *elsewhere(void);
void read_item(const char *path, struct item *n);
void read_tree(struct tree *tree);
const struct item *in_place(const struct tree *tree, uint64_t inode);
const struct item *named(const struct tree *tree, uint64_t directory, const char *name, uint64_t inode);
struct touched *touch_of(uint64_t inode);
uint64_t pick_offset(void);
void create_files(void);
bool is_alike(const struct item *a, const struct item *b);
void check_unchanged(void);
void check_exact(void);
uint64_t count_fresh_bytes(const struct tree *tree);

/* ---- job_model.c ---- */

void run_job_model(void);
