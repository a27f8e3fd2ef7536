/* Records changes of names, and keeps what a task removes. */
#include "files/names/links.h"
#include "journal/journal.h"

#define LINKS_RESERVED (1u << 20)
#define RECORDS_MAX    4u /* for one request. It needs more only if others keep changing the same names or files */

static bool records(const struct naming *c)
{
    return c->journal && c->journal->state == JOURNAL_RECORDS;
}

/* E_CONFLICT has the request try again, now without records. An undo still needs what the journals keep. */
static err_t abandon(struct naming *c, const char *deed)
{
    if (c->undoes)
        return deed ? E_BUSY : E_FULL;
    TRY(journal_abandon(c->journal, deed));
    return E_CONFLICT;
}

static uint64_t take_link(struct journal *j)
{
    if (!journal_is_of_watched(j->number))
        return fs_token(j->fs);
    if (j->next_link == j->links.end) {
        j->next_link = fs_token(j->fs);
        j->links = (struct change_links){j->next_link, j->next_link + LINKS_RESERVED};
        j->fs->last_token = j->links.end;
        memset(j->creating_in, 0, sizeof j->creating_in);
    }
    return j->next_link++;
}

static err_t naming_begin(struct view *view, struct naming *c)
{
    journal_leave(c->journal);
    c->pending.bytes = c->pending_claims = 0;
    TRY(journal_enter(view->fs, c->writer, &c->journal));
    if (!c->journal)
        return E_OK;
    if (!c->link) {
        c->link = take_link(c->journal);
        c->hidden_link = fs_token(view->fs) | LINK_HIDDEN;
    }
    return view_validate(view); /* no record describes a stale inode */
}

static uint64_t naming_link_id(struct fs *fs, struct naming *c)
{
    return records(c) ? c->link : fs_token(fs);
}

/* Either slot may be NULL. */
static void add_name(struct naming *c, const struct inode *inode, const struct slot *from, const struct slot *to,
                     uint64_t link)
{
    struct change_name name = {.kind = inode->fields.header.type, .is_new = !inode->value, .is_by_undo = c->undoes};
    struct array names = {0};
    if (from) {
        name.from = (struct change_place){from->directory->value->id, from->entry->link};
        name.from_bytes = (uint8_t)from->name.bytes;
        array_add(&names, from->name);
    }
    if (to) {
        name.to = (struct change_place){to->directory->value->id, link};
        name.to_bytes = (uint8_t)to->name.bytes;
        array_add(&names, to->name);
    }
    change_encode(&c->pending, CHANGE_NAME, inode->value ? inode->value->id : 0, SLICE_OF(name), array_slice(&names));
    array_free(&names);
}

/* So that an undo sees whether another program has changed the file under its new name. */
static void claim(struct view *view, struct naming *c, struct inode *inode, uint64_t token)
{
    if (c->undoes || inode->fields.header.type != FILE_REGULAR)
        return;
    const size_t start = c->pending.bytes;
    const struct tenure tenure = claim_encode(&c->pending, c->journal, inode, token);
    if (c->pending.bytes > start)
        c->pending_claims = checksum(slice_from(array_slice(&c->pending), start), c->pending_claims);
    view_splice(view, &inode->tenure, inode->tenure, SLICE_OF(tenure));
}

static err_t naming_create(struct naming *c, const struct slot *to, struct inode *inode, struct tenure *storage)
{
    if (!records(c))
        return E_OK;
    *storage = (struct tenure){c->journal->inode, c->link, 0, true};
    inode->tenure = SLICE_OF(*storage);
    c->creates_in = to->directory->value->id;
    add_name(c, inode, NULL, to, c->link);
    return E_OK;
}

/* No checkpoint has the file, and no program can find it. So it needs no record until it gets a name. */
static err_t naming_create_unnamed(struct fs *fs, struct writer writer, struct inode *inode, struct tenure *storage)
{
    struct journal *j;
    TRY(journal_enter(fs, writer, &j));
    if (j && j->state == JOURNAL_RECORDS) {
        *storage = (struct tenure){j->inode, fs_token(fs), 0, true};
        inode->tenure = SLICE_OF(*storage);
    }
    journal_leave(j);
    return E_OK;
}

static err_t naming_link(struct view *view, struct naming *c, const struct slot *to, struct inode *inode)
{
    if (!records(c))
        return E_OK;
    if (inode_is_removed(inode) && inode_tenure(inode).is_new) /* no record has that token */
        inode->tenure = NO_BYTES;
    claim(view, c, inode, c->link);
    add_name(c, inode, NULL, to, c->link);
    return E_OK;
}

static err_t naming_rename(struct view *view, struct naming *c, const struct slot *from, const struct slot *to,
                           struct inode *inode)
{
    if (!records(c))
        return E_OK;
    claim(view, c, inode, c->link);
    add_name(c, inode, from, to, c->link);
    return E_OK;
}

static err_t keep(struct view *view, struct naming *c, const struct slot *from, struct inode *inode)
{
    struct hidden_name name = hidden_name_of(c->hidden_link);
    struct slot to;
    uint64_t directory;
    if (!links_fit_transaction(inode))
        return abandon(c, "removed a file in /data with hundreds of links and locks");
    err_t err = journal_directory(c->journal, &directory);
    if (!err)
        err = links_find_hidden(view, directory, &name, &to);
    if (err == E_FULL)
        return abandon(c, NULL);
    if (err == E_NO_ENTRY) /* it was abandoned or collected meanwhile */
        c->journal->removed = 0;
    TRY(err == E_NO_ENTRY ? E_CONFLICT : err);
    claim(view, c, inode, c->hidden_link);
    add_name(c, inode, from, &to, c->hidden_link);
    links_move(view, &to, inode, from->entry->link, c->hidden_link);
    c->kept_bytes = inode_attributes(inode).allocated_bytes;
    return E_OK;
}

static err_t naming_remove(struct view *view, struct naming *c, const struct slot *from, struct inode *inode,
                           bool *is_kept)
{
    const struct tenure tenure = inode_tenure(inode);
    *is_kept = false;
    if (!records(c))
        return E_OK;
    *is_kept = !tenure.is_new || tenure.journal != c->journal->inode;
    if (*is_kept)
        return keep(view, c, from, inode);
    add_name(c, inode, from, NULL, 0);
    return E_OK;
}

static void add_failure(struct batch *b, const struct naming *c)
{
    batch_add(b, CHANGE_FAILED, c->link, NO_BYTES, NO_BYTES);
    batch_add(b, CHANGE_FAILED, c->hidden_link, NO_BYTES, NO_BYTES);
}

/* A file that another member has changed needs no claim. */
static bool may_have_met_others(const struct naming *c)
{
    return !(c->writer.journal & JOURNAL_OF_JOB) || c->pending_claims != c->recorded_claims;
}

/* Only the first creation of a watched task in a directory waits for its record. The undo finds the others there. */
static err_t finish_record(const struct naming *c, struct batch *b)
{
    struct journal *j = c->journal;
    const struct change_links links = j->links;
    if (!c->creates_in || c->link < links.first || c->link >= links.end)
        return batch_finish(b);
    uint64_t *known = &j->creating_in[c->creates_in % (sizeof j->creating_in / sizeof *j->creating_in)];
    b->is_lazy = *known == c->creates_in;
    if (!b->is_lazy)
        batch_add(b, CHANGE_CREATING, c->creates_in, SLICE_OF(links), NO_BYTES);
    TRY(batch_finish(b));
    if (links.first == j->links.first)
        *known = c->creates_in;
    return E_OK;
}

static err_t naming_record(struct naming *c)
{
    if (!c->pending.bytes)
        return E_OK;
    if (!records(c))
        return E_CONFLICT; /* another request has abandoned the journal */
    if (c->pending.bytes == c->recorded.bytes && memcmp(c->pending.at, c->recorded.at, c->pending.bytes) == 0)
        return E_OK;
    if (may_have_met_others(c) && c->count++ == RECORDS_MAX)
        return abandon(c, "renamed or removed a file in /data that another program was changing");
    c->recorded_claims = c->pending_claims;
    struct batch b = batch_begin(c->journal);
    b.undoes = c->undoes;
    if (c->recorded.bytes)
        add_failure(&b, c);
    batch_append(&b, array_slice(&c->pending));
    c->recorded.bytes = 0;
    array_add(&c->recorded, array_slice(&c->pending));
    const err_t err = finish_record(c, &b);
    if (err) /* the next attempt must not take it for durable */
        array_add(&c->recorded, SLICE_OF(err));
    TRY(err == E_FULL ? abandon(c, NULL) : err);
    return records(c) ? E_OK : E_CONFLICT;
}

/* After E_IO or E_FULL the change may still take effect. */
static void naming_end(struct naming *c, err_t outcome)
{
    if (records(c) && !outcome)
        c->journal->kept_bytes += c->kept_bytes;
    if (records(c) && c->recorded.bytes && outcome && outcome != E_IO && outcome != E_FULL) {
        struct batch b = batch_begin(c->journal);
        b.undoes = c->undoes;
        add_failure(&b, c);
        (void)batch_finish(&b); /* without it, an undo may only be refused */
    }
    journal_leave(c->journal);
    c->journal = NULL;
    array_free(&c->pending);
    array_free(&c->recorded);
}

const struct naming_hooks journal_naming = {.begin = naming_begin,
                                            .link_id = naming_link_id,
                                            .create = naming_create,
                                            .create_unnamed = naming_create_unnamed,
                                            .link = naming_link,
                                            .rename = naming_rename,
                                            .remove = naming_remove,
                                            .record = naming_record,
                                            .end = naming_end};
