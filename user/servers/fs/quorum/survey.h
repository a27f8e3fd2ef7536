/* The state of all stores. The functions that return an err_t block. */
#pragma once

#include "peers/roster.h"
#include "store/free_space.h"

struct surveyed {
    struct node_state node;
    struct report report; /* zero if the node did not answer */
    bool keeps_data;      /* see departure_find_kept */
    bool has_siblings;    /* the node has more rows */
    bool is_replacement;  /* a member that its node does not report is lost */
    char disk[FS_DISK_NAME_BYTES];
    uint64_t lent_bytes; /* to scratch files. The report counts them as free */
};

/* These fill `survey` with a struct surveyed for each node, or each of its drives. The first two leave out the clients
 * of a large cluster, except this node and the `wanted` ones. `newest_roster`, unless NULL, gets the newest on any
 * disk. */
err_t survey_take(struct fs *fs, struct array *survey);
err_t survey_take_also(struct fs *fs, struct node_set wanted, struct array *survey);
err_t survey_take_all(struct fs *fs, struct array *survey, struct roster **newest_roster);
const struct surveyed *survey_of_member(const struct array *survey, const struct member *member);
struct free_space survey_space(const struct surveyed *row);
/* FS_STORE_UP, FS_STORE_DOWN, FS_STORE_FAILED or FS_STORE_LOST. */
enum fs_store_state survey_state(const struct array *survey, const struct roster *roster, const struct member *member);
