/* Carries an environment's files from the layer of an earlier image to that of the present one.
 *
 * - A stored file gets a second link, so programs in both layers go on using one file, pipe or socket.
 *   If the old layer has no programs, the file is moved instead, which takes none of the node's names.
 * - A file in one of `kept_folders` keeps its path, and replaces what the new image has there.
 * - Any other file could break the new image, as an old library or package list would. It is set aside, under the same
 *   path in IMAGE_SET_ASIDE/LAYER. So is a file whose path the user has taken in the new layer.
 * - A generated file that the user has not changed is left behind, because the new layer gets its own.
 * - The old layer's entries are only read, and its image is not needed. After a failure, the pass can be repeated. */
#include "layer_events.h"

#include <base/assert.h>
#include <base/format.h>
#include <base/try.h>
#include <base/vector.h>
#include <images/login_root.h>
#include <stdlib.h>
#include <string.h>

static const char *const kept_folders[] = {"/tmp", "/var/tmp", "/run", "/var/run", "/root", "/home", IMAGE_SET_ASIDE};

enum destination { IN_PLACE, ASIDE, DESTINATIONS };

/* An entry of the old layer on the way from its root to the present entry. */
struct level {
    const struct entry *source;
    struct entry *made[DESTINATIONS]; /* the same directory in the new layer, once it was needed */
    bool is_kept;
    bool is_new; /* it got its path after the last pass */
};

struct carry {
    const struct layer *from;
    struct layer *to;
    VECTOR(struct level) levels;
    uint32_t depth;
};

static bool is_kept_folder(const struct layer *l, const struct entry *e)
{
    char buffer[LAYER_PATH_BYTES];
    const char *path = entry_path(l, e, buffer);
    for (size_t i = 0; path && i < sizeof kept_folders / sizeof *kept_folders; i++)
        if (strcmp(path, kept_folders[i]) == 0)
            return true;
    return false;
}

static err_t pass_stored(const struct carry *c, uint64_t number, bool moves, uint64_t *number_out)
{
    char from[STORED_PATH_BYTES], to[STORED_PATH_BYTES];
    stored_path(c->from, number, from);
    stored_path(c->to, ++c->to->sequence, to);
    *number_out = c->to->sequence;
    return (moves ? names_rename : names_link)(c->to->names, DEADLINE_NEVER, from, to);
}

/* As entry_child, but an offer gives way. */
static err_t find_own(struct layer *l, struct entry *directory, const char *name, struct entry **entry_out)
{
    struct entry *e = entry_known(l, directory, name);
    if (e && e->offered)
        TRY(entry_forget(l, e));
    return entry_child(l, directory, name, entry_out);
}

/* E_EXISTS: something else has the name. */
static err_t provide_directory(const struct carry *c, struct entry *parent, const char *name, const struct entry *model,
                               struct entry **entry_out)
{
    struct entry *e;
    err_t err = find_own(c->to, parent, name, &e);
    if (err == E_NO_ENTRY) {
        err = entry_create(c->to, parent, name, FILE_DIRECTORY, model->attributes.mode, &e);
        if (!err) {
            e->attributes.user = model->attributes.user;
            e->attributes.group = model->attributes.group;
            e->hides_ns = model->hides_ns;
            events_of_entry(c->to, e, IN_CREATE);
            if (model->xattrs) {
                err = pass_stored(c, model->xattrs, false, &e->xattrs);
                if (err)
                    e->xattrs = 0;
            }
        }
    }
    if (err)
        return err;
    if (e->attributes.kind != FILE_DIRECTORY || e->mount_point)
        return E_EXISTS;
    *entry_out = e;
    return E_OK;
}

static err_t provide_aside(const struct carry *c)
{
    char number[24];
    struct entry *all;
    base_format(number, sizeof number, "%llu", (unsigned long long)c->from->number);
    TRY(provide_directory(c, c->to->root, &IMAGE_SET_ASIDE[1], c->from->root, &all));
    return provide_directory(c, all, number, c->from->root, &c->levels.at->made[ASIDE]);
}

static err_t provide_levels(const struct carry *c, enum destination where, uint32_t depth)
{
    err_t err = E_OK;
    if (!c->levels.at->made[where])
        err = provide_aside(c);
    for (struct level *at = c->levels.at + 1; !err && at <= c->levels.at + depth; at++)
        if (!at->made[where])
            err = provide_directory(c, at[-1].made[where], at->source->name, at->source, &at->made[where]);
    return err;
}

static err_t carry_file(const struct carry *c, enum destination where, const struct entry *source)
{
    struct file_attributes own, other;
    ASSERT(c->depth > 0 && source->stored && c->from != c->to);
    struct entry *e;
    err_t err = entry_attributes(c->from, source, &own);
    if (!err)
        err = provide_levels(c, where, c->depth - 1);
    if (err)
        return err == E_NO_ENTRY ? E_OK : err; /* the stored file was moved, or deleted from outside */
    struct entry *directory = c->levels.at[c->depth - 1].made[where];
    err = find_own(c->to, directory, source->name, &e);
    if (!err) {
        if (e->stored && !entry_attributes(c->to, e, &other) && own.inode == other.inode)
            return E_OK;
        if (e->attributes.kind == FILE_DIRECTORY || (e->stored && where == IN_PLACE))
            return E_EXISTS;
        err = events_remove(c->to, e);
    }
    if (err && err != E_NO_ENTRY)
        return err;
    TRY(entry_create(c->to, directory, source->name, source->attributes.kind, 0, &e));
    err = pass_stored(c, source->stored, !c->from->badges, &e->stored);
    if (err) {
        entry_withdraw(c->to, e);
        return err;
    }
    e->hides_ns = where == IN_PLACE ? source->hides_ns : 0;
    events_label(c->to, e);
    events_of_entry(c->to, e, IN_CREATE);
    return E_OK;
}

static err_t enter_level(struct carry *c, const struct entry *e)
{
    ASSERT(c->depth <= c->levels.count); /* the levels of all its ancestors are there */
    c->levels.count = c->depth;
    if (!VECTOR_ADD(&c->levels, realloc))
        return E_NO_MEMORY;
    struct level *at = &c->levels.at[c->depth];
    *at = (struct level){e, .made[IN_PLACE] = c->depth ? NULL : c->to->root};
    at->is_kept = c->depth && (at[-1].is_kept || is_kept_folder(c->from, e));
    at->is_new = c->depth && (at[-1].is_new || entry_is_uncarried(c->from, e));
    return E_OK;
}

static err_t carry_entry(const struct carry *c, const struct entry *e, uint32_t *notices)
{
    const struct level *at = &c->levels.at[c->depth];
    if (!at->is_new || !e->changed || e->mount_point || e->offered || entry_is_generated(c->from, e))
        return E_OK;
    if (!e->stored) {
        err_t err = E_OK;
        if (at->is_kept && e->attributes.kind == FILE_DIRECTORY)
            err = provide_levels(c, IN_PLACE, c->depth);
        return err == E_EXISTS ? E_OK : err;
    }
    err_t err = E_EXISTS;
    if (at->is_kept)
        err = carry_file(c, IN_PLACE, e);
    if (err == E_EXISTS) {
        err = carry_file(c, ASIDE, e);
        if (!err)
            *notices |= IMAGE_NOTICE_SET_ASIDE;
    }
    return err;
}

err_t layer_carry(struct layer *from, struct layer *to, uint32_t *notices)
{
    struct carry c = {.from = from, .to = to};
    err_t failure = E_OK;
    if (from->carried == from->sequence)
        return E_OK;
    for (const struct entry *e = from->root; e && failure != E_NO_MEMORY; e = next_entry(e, &c.depth)) {
        err_t err = enter_level(&c, e);
        if (!err)
            err = carry_entry(&c, e, notices);
        if (err)
            failure = err;
    }
    free(c.levels.at);
    if (!failure)
        from->carried = from->sequence;
    return failure;
}
