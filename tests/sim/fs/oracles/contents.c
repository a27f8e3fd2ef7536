/* Durability, consistency, order and integrity: which values a byte may have.
 *
 * 1. A change is *confirmed* once a call has told its writer that it is stored. Any other may or may not take effect.
 * 2. A change *precedes* each one that begins after it is confirmed. It also precedes those that begin after it has
 *    returned, if they are on its server, or if both have permits and one of them is no append.
 * 3. A read may give a byte of any change that precedes none that was confirmed before the read began.
 * 4. A read that must see an unconfirmed write and does not has *missed* it. No sync may then confirm that write.
 * 5. Bytes beyond the end of a file count as zeros. An append has its place once its commit tells it.
 *
 * A read is checked at its ends, and where the newest changes begin in it. */
#include "oracles.h"

#define CHANGES_MAX    96u /* of a file. Older ones are forgotten */
#define DATA_BYTES_MAX (4u * CHUNK_BYTES)
#define PROBED_CHANGES 6u

struct byte_change {
    struct byte_change *next;
    const struct fs *server;
    uint64_t opener;
    uint64_t first, last;
    uint64_t begun, returned, confirmed;
    uint64_t missed;
    uint64_t told_end; /* of an append: the position that its opener has got, or 0 */
    struct fence fence;
    struct write_place place; /* of an append, until it is placed */
    bool is_append, is_zeros, has_permit;
    bool is_doubtful; /* its writer has got an error */
    bool has_data;
    uint8_t data[];
};

#define EACH_CHANGE(c, file) for (struct byte_change *c = (file)->changes; c; c = c->next)

static uint64_t permits_from_at; /* before that, a server may write without a permit */
static bool are_times_set;

void contents_note_forgery(void)
{
    if (world.forges_permits)
        permits_from_at = true_now() + PATIENCE;
}

static bool is_placed(const struct byte_change *c)
{
    return c->first != OFFSET_UNKNOWN;
}

static bool covers(const struct byte_change *c, uint64_t at)
{
    return is_placed(c) && c->first <= at && at <= c->last;
}

static bool may_have_been_cut(const struct observed_file *file, uint64_t at, uint64_t since)
{
    EACH_CHANGE (c, file) {
        if (c->is_zeros && c->last == UINT64_MAX && c->first <= at && c->confirmed > since)
            return true;
    }
    return file->unknown_until > since;
}

static void check_told_end(const struct byte_change *append)
{
    if (append->told_end && append->told_end != append->last + 1)
        violated("after an append, the offset is the end of that record", "it is %lu instead of %lu", append->told_end,
                 append->last + 1);
}

static void place(struct observed_file *file, struct byte_change *append)
{
    const uint64_t end = append->place.outcome->appended_at + append->place.appended_end;
    const uint64_t first = end - (append->last + 1);
    EACH_CHANGE (c, file) {
        const bool overlaps = c->is_append && is_placed(c) && c->first < end && first <= c->last;
        if (overlaps && !world.may_lose_data &&
            !may_have_been_cut(file, larger(first, c->first), smaller(c->begun, append->begun)))
            violated("O_APPEND writes are never overwritten", "two of them are at byte %lu", larger(first, c->first));
    }
    append->first = first;
    append->last = end - 1;
    check_told_end(append);
    write_place_set(&append->place, (struct write_place){0});
}

/* The calls of a server that has ended never return. */
static void catch_up(struct observed_file *file)
{
    EACH_CHANGE (c, file) {
        if (c->place.outcome && c->place.outcome->appended_at != OFFSET_UNKNOWN)
            place(file, c);
        if (c->confirmed == NO_MOMENT && !c->is_doubtful && on(machine_of(c->server->node)) != c->server) {
            c->returned = smaller(c->returned, moment_now());
            c->is_doubtful = true;
        }
    }
}

static void forget_oldest(struct observed_file *file)
{
    struct byte_change **oldest = NULL;
    for (struct byte_change **link = &file->changes; *link; link = &(*link)->next)
        if ((*link)->returned != NO_MOMENT)
            oldest = link;
    if (!oldest)
        return;
    struct byte_change *c = *oldest;
    const bool is_over_on_return = c->has_permit && !c->is_append;
    file->unknown_until = larger(file->unknown_until, is_over_on_return ? c->returned : c->confirmed);
    file->change_count--;
    *oldest = c->next;
    write_place_set(&c->place, (struct write_place){0});
    free(c);
}

struct byte_change *change_begin(const struct observed_opener *by, uint64_t first, uint64_t last, const void *data,
                                 struct fence fence)
{
    struct observed_file *file = by->file;
    const uint64_t bytes = last - (first == OFFSET_UNKNOWN ? 0 : first) + 1;
    const bool has_data = data && bytes <= DATA_BYTES_MAX;
    catch_up(file);
    if (file->change_count >= CHANGES_MAX)
        forget_oldest(file);
    struct byte_change *c = oracle_allocate(sizeof *c + (has_data ? bytes : 0));
    *c = (struct byte_change){file->changes,
                              by->fs,
                              by->id,
                              first,
                              last,
                              moment_now(),
                              NO_MOMENT,
                              NO_MOMENT,
                              .fence = fence,
                              .is_append = first == OFFSET_UNKNOWN,
                              .is_zeros = !data,
                              .has_permit = true_now() >= permits_from_at,
                              .has_data = has_data};
    if (has_data)
        memcpy(c->data, data, bytes);
    file->changes = c;
    file->change_count++;
    return c;
}

void change_buffered(struct byte_change *change, struct write_place place)
{
    change->returned = moment_now();
    if (change->is_append)
        write_place_set(&change->place, place);
}

static void confirm(struct observed_file *file, struct byte_change *c)
{
    if (c->missed && !world.may_lose_data)
        violated("each call sees all earlier writes of any node",
                 "a call has missed a write of node %u to byte %lu, which is now synced", c->server->node, c->first);
    const bool is_same_lock = c->fence.token && c->fence.lock == file->fence.lock;
    if (is_same_lock && c->fence.token < file->fence.token && c->begun > file->fence_moment)
        violated("commits of that file under an older token fail", "token %lu after %lu", c->fence.token,
                 file->fence.token);
    c->confirmed = moment_now();
    if (c->fence.token && (!is_same_lock || c->fence.token > file->fence.token)) {
        file->fence = c->fence;
        file->fence_moment = c->confirmed;
    }
}

void change_committed(struct observed_file *file, struct byte_change *change, uint64_t last)
{
    change->last = last;
    change->returned = moment_now();
    confirm(file, change);
}

uint64_t change_moment(const struct byte_change *change)
{
    return change->begun;
}

void change_failed(struct byte_change *change)
{
    change->returned = moment_now();
    change->is_doubtful = true;
}

void contents_sync(const struct observed_opener *opener, uint64_t begun, err_t err)
{
    catch_up(opener->file);
    EACH_CHANGE (c, opener->file) {
        if (c->server != opener->fs || c->opener != opener->id || c->confirmed != NO_MOMENT || c->is_doubtful)
            continue;
        if (err)
            c->is_doubtful = true;
        else if (c->returned < begun && c->begun > locks_passed_on(opener))
            violated("the old holder's commits of that file fail", "node %u has synced a write", c->server->node);
        else if (c->returned < begun)
            confirm(opener->file, c);
    }
}

/* ---- reading ---- */

static bool precedes(const struct byte_change *c, const struct byte_change *next)
{
    const bool are_ordered = c->has_permit && next->has_permit && !(c->is_append && next->is_append);
    if (c->server == next->server || are_ordered)
        return c->returned < next->begun;
    return c->confirmed < next->begun;
}

static bool is_replaced(const struct observed_file *file, const struct byte_change *c, uint64_t at, uint64_t begun)
{
    EACH_CHANGE (next, file) {
        if (next->confirmed < begun && covers(next, at) && (c ? precedes(c, next) : file->unknown_until < next->begun))
            return true;
    }
    return false;
}

/* An append without a place may be wherever the file may have ended. */
static bool may_give(const struct observed_file *file, const struct byte_change *c, uint64_t at, uint8_t value)
{
    if (is_placed(c))
        return covers(c, at) && (c->is_zeros ? !value : !c->has_data || c->data[at - c->first] == value);
    EACH_CHANGE (other, file) {
        if (!other->is_zeros && covers(other, at) && other->confirmed < c->begun &&
            !may_have_been_cut(file, at, other->begun))
            return false;
    }
    return !c->has_data || memchr(c->data, value, c->last + 1);
}

/* Whether a change may give the value, and does not precede `last`, unless that is NULL. */
static bool is_explained(const struct observed_file *file, struct observed_call call, uint64_t at, uint8_t value,
                         const struct byte_change *last)
{
    EACH_CHANGE (c, file) {
        const bool may_be_buffered = !c->has_permit && c->server == call.fs && c->confirmed > call.begun;
        if (may_give(file, c, at, value) && !(last && precedes(c, last)) &&
            (may_be_buffered || !is_replaced(file, c, at, call.begun)))
            return true;
    }
    return !(last && file->unknown_until < last->begun) && !is_replaced(file, NULL, at, call.begun);
}

static void print_changes(const struct observed_file *file, uint64_t at)
{
    EACH_CHANGE (c, file) {
        if (covers(c, at) || !is_placed(c))
            printf("node %u changes %ld to %ld, here to %d: call %ld to %ld, confirmed %ld%s\n", c->server->node,
                   (int64_t)c->first, (int64_t)c->last, c->has_data && is_placed(c) ? c->data[at - c->first] : -1,
                   (int64_t)c->begun, (int64_t)c->returned, (int64_t)c->confirmed, c->is_doubtful ? ", doubtful" : "");
    }
}

static void check_byte(struct observed_file *file, struct observed_call call, uint64_t at, uint8_t value,
                       bool sees_unsynced)
{
    if (!is_explained(file, call, at, value, NULL)) {
        if (world.trace)
            print_changes(file, at);
        violated("a read sees everything that any node had closed or synced before it began",
                 "node %u reads %u at byte %lu of inode %lx, from moment %lu", call.fs->node, value, at, file->id,
                 call.begun);
    }
    EACH_CHANGE (c, file) {
        const bool must_show = c->server == call.fs || (sees_unsynced && c->has_permit);
        const bool is_unsynced = c->returned < call.begun && c->confirmed > call.begun && !c->is_doubtful;
        if (!must_show || !is_unsynced || !covers(c, at) || is_explained(file, call, at, value, c))
            continue;
        if (world.trace)
            printf("node %u misses a write at byte %lu, from moment %lu\n", call.fs->node, at, call.begun);
        c->missed = call.begun;
        if (c->confirmed != NO_MOMENT)
            confirm(file, c);
    }
}

static bool is_judged(struct observed_file *file)
{
    catch_up(file);
    return !world.may_lose_data && !file->has_unseen_changes;
}

void contents_check_read(const struct observed_opener *reader, struct observed_call call, uint64_t offset,
                         uint32_t wanted, struct slice found, bool sees_unsynced)
{
    uint64_t probes[2 + PROBED_CHANGES] = {0, wanted - 1};
    uint32_t count = 2;
    if (!wanted || !is_judged(reader->file))
        return;
    EACH_CHANGE (c, reader->file) {
        if (count < sizeof probes / sizeof *probes && is_placed(c) && c->first > offset && c->first - offset < wanted)
            probes[count++] = c->first - offset;
    }
    for (const uint64_t *at = probes; at < probes + count; at++)
        check_byte(reader->file, call, offset + *at, *at < found.bytes ? ((const uint8_t *)found.at)[*at] : 0,
                   sees_unsynced);
}

void contents_check_size(struct observed_file *file, struct observed_call call, uint64_t bytes, bool sees_unsynced)
{
    uint32_t count = 0;
    if (!is_judged(file))
        return;
    EACH_CHANGE (c, file) {
        if (!c->is_zeros && is_placed(c) && c->last >= bytes && count++ < PROBED_CHANGES)
            check_byte(file, call, c->last, 0, sees_unsynced);
    }
}

void contents_note_position(const struct observed_opener *opener, uint64_t position)
{
    catch_up(opener->file);
    EACH_CHANGE (c, opener->file) {
        if (c->begun != opener->append || !c->has_permit)
            continue;
        c->told_end = position;
        if (is_placed(c))
            check_told_end(c);
        else if (c->confirmed != NO_MOMENT)
            violated("after an append, the offset is the end of that record", "node %u guesses it", c->server->node);
    }
}

void contents_note_setting_of_times(uint32_t which)
{
    are_times_set |= (which & CHANGE_MODIFIED) != 0;
}

/* A node that has lost its lease may have such a file open, and shows the last times that it saw. */
static bool is_deleted(struct fs *fs, uint64_t id)
{
    struct value *value = register_cached(fs, id);
    const bool is_empty = value && !value->payload.bytes;
    value_drop(value);
    return is_empty;
}

void contents_check_times(struct observed_file *file, struct observed_call call, const struct file_attributes *found)
{
    const struct file *open = file_find(call.fs, file->id);
    const bool is_comparable = file->times.moment && file->times.moment < call.begun &&
                               file->times.calendar_offset == world.calendar_offset && is_judged(file);
    const bool is_older =
        found->changed_ns < file->times.changed_ns ||
        (found->modified_ns < file->times.modified_ns && !file->times.is_set_by_program && !are_times_set);
    if (is_comparable && is_older && !is_deleted(call.fs, file->id))
        violated("the times of a file never go back", "node %u sees older ones of inode %lx", call.fs->node, file->id);
    if ((open && open->commit_at) || found->changed_ns > host_calendar_time() + NS_PER_S)
        return;
    if (!is_older || file->times.calendar_offset != world.calendar_offset) {
        file->times.modified_ns = found->modified_ns;
        file->times.changed_ns = found->changed_ns;
        file->times.moment = moment_now();
        file->times.calendar_offset = world.calendar_offset;
    }
}
