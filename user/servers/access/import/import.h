/* `access import`: reads the site's lists, compares them with the cluster, and carries out the difference.
 *
 * 1. The plan follows from the lists and the cluster's keys alone. Each step can be repeated, and the last write of a
 *    step is the one that the plan looks at. So an interrupted import is finished by the next one.
 * 2. Nothing is removed for being absent from a list, unless that list ends with END_LINE and has no damaged line.
 * 3. An entry that could mean two people is skipped and reported. Whatever it might stand for is left alone.
 * 4. Every search is a binary search, so the cost grows with the lists as sorting does.
 *
 * This is a command's code. It exits if it runs out of memory, and frees nothing. */
#pragma once

#include "accounts/key_table.h"
#include "credentials/enrolment.h"

#include <os/account_site.h>

#define END_LINE "# end"
#define NO_ID    KEY_TABLE_NONE

/* ---- text.c ---- */

struct text {
    const char *path;
    char *rest;
    uint32_t line; /* the number of the last one that was taken */
    bool is_cut;   /* that line had no line end */
    bool has_end;  /* END_LINE came after it */
};

/* Reads a whole file, or standard input for "-". It refuses a file that a user could have written. */
err_t text_read(struct control *c, const char *path, struct text *text_out);
/* Takes the next line that is neither empty nor a comment. NULL: there is none. */
char *text_next(struct text *text);
err_t check_writers(struct control *c, const char *path, int fd);

void *must(void *allocated);
/* Returns the array with space for one more element. */
void *grown(void *array, size_t count, size_t element_bytes);

/* ---- lists.c ---- */

enum entry_state {
    ENTRY_TAKEN,
    ENTRY_IGNORED,  /* a system account or group, a group without members, or a repetition */
    ENTRY_DISABLED, /* an account whose shell allows no login */
    ENTRY_SKIPPED,  /* and reported */
};

/* A line of `getent passwd` or `getent group`. */
struct entry {
    const char *listed_name;
    const char *name; /* in Shoal. Only a group's can differ */
    uint32_t site_id, line;
    enum entry_state state;
    uint32_t id;          /* in Shoal; NO_ID until it is created */
    const char *old_name; /* it is to be renamed */

    /* An account's: */
    uint32_t gid;
    const char *site_home;
    const char *home; /* for its record */

    /* A group's: */
    char *members;
    struct entry *member;       /* one of the accounts that are taken, or NULL */
    bool is_shared;             /* it has several such members */
    struct entry *owner;        /* of a private group */
    struct entry *former_owner; /* whose private group has the gid so far */
};

struct list {
    const char *path;
    struct entry *entries; /* by listed name, and then by line */
    struct entry **by_id;  /* by site id, and then by line */
    size_t count;
    const char *defect; /* why it removes nothing; NULL: it is complete */
};

struct import;
void list_read_accounts(struct import *im, struct text *text);
void list_read_groups(struct import *im, struct text *text);
/* The first line with that listed name or id, or NULL. */
struct entry *list_find(const struct list *list, const char *name);
struct entry *list_find_id(const struct list *list, uint32_t site_id);

/* ---- stored.c: what the cluster has ---- */

struct stored_kind {
    struct key_table ids, names, records, holders;
};

struct credential {
    const struct key_row *row;
    uint32_t account;
};

struct credentials {
    struct key_table table;
    struct credential *by_account;
};

struct stored {
    struct stored_kind accounts, groups;
    struct key_table memberships, removed;
    struct credentials credentials;
};

err_t stored_read(struct control *c, struct stored *stored_out);
err_t credentials_read(struct control *c, struct credentials *credentials_out);
/* The first of an account's. They end at an element with another account. */
const struct credential *credentials_of(const struct credentials *credentials, uint32_t account);

/* ---- the plan ---- */

/* In the order in which they are carried out. */
enum step_kind {
    STEP_RENAME_ACCOUNT,
    STEP_RENAME_GROUP,
    STEP_CLOSE,
    STEP_REVOKE_KEY,
    STEP_LEAVE,
    STEP_SITE_PATH,
    STEP_ACCOUNT,
    STEP_GROUP,
    STEP_JOIN,
    STEP_ADD_KEY,
    STEP_KINDS
};

struct step {
    struct entry *account, *group;
    const char *text; /* the name of what is closed or left, or a key's digest */
    uint32_t id;      /* of the account that is closed */
};

struct import {
    struct control *control;
    uint32_t min_id;
    const char *site_homes, *homes; /* of --homes; each may be NULL */
    bool renames, prunes;

    struct list accounts, groups;
    struct stored stored;
    struct {
        struct step *at;
        size_t count;
    } steps[STEP_KINDS];
    uint32_t problems; /* that were reported */
    uint32_t withheld; /* removals that need --prune */
};

/* plan.c */
void plan_step(struct import *im, enum step_kind kind, struct step step);
/* `defect` is that of the list at `path`, which lacks what the step removes. */
void plan_removal(struct import *im, enum step_kind kind, struct step step, const char *path, const char *defect);
void plan_print(const struct import *im, FILE *out);
void report(struct import *im, const char *format, ...) __attribute__((format(printf, 2, 3)));
void skip(struct import *im, const struct list *list, struct entry *entry, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* The cluster key of an account's imported SSH key. */
const char *imported_key_name(const struct step *step, char key[SHOAL_KEY_MAX + 1]);

/* match.c. Finds the entry's account or group in the cluster, and plans a rename or skips the entry if need be. */
void identify_account(struct import *im, struct entry *account);
void identify_group(struct import *im, struct entry *group);

void plan_accounts(struct import *im);                     /* plan_accounts.c */
void plan_groups(struct import *im);                       /* plan_groups.c */
err_t plan_keys(struct import *im, const char *directory); /* plan_keys.c */

/* site_path.c */
err_t site_path_has_homes(struct import *im, bool *has_homes_out); /* whether `homes` lies in a mount's site path */
err_t plan_site_path(struct import *im);
err_t site_path_store(struct import *im);

/* apply.c. A step that meets a conflict is reported, and the others go on. */
err_t plan_apply(struct import *im);

#define IMPORTED_MARK " imported" /* ends the record of an imported key */
