/* The records of one image, in memory, in its file and in the stream of a direct move. */
#include <base/crc32c.h>
#include <base/try.h>
#include <base/vector.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "direct.h"

static uint8_t *body;
static size_t used, capacity;
static struct record **sorted; /* by kind, owner and position */
static size_t count;

void image_clear(void)
{
    used = count = 0;
}

void image_add(enum record_kind kind, uint64_t owner, const void *bytes, size_t length)
{
    if (capacity - used < record_size(length))
        body = resize(body, capacity += capacity / 2 + record_size(length));
    struct record *r = (struct record *)(body + used);
    used += record_size(length);
    memset(body + used - 8, 0, 8);
    *r = (struct record){kind, (uint32_t)length, owner};
    memcpy(r + 1, bytes, length);
}

static void complete_header(void)
{
    struct checkpoint_header *h = &mover.header;
    h->magic = CHECKPOINT_MAGIC;
    h->version = mover.members ? CHECKPOINT_MEMBERS : CHECKPOINT_VERSION;
    h->task = mover.task;
    h->number = mover.number;
    h->body_bytes = used;
    h->body_checksum = crc32c(0, body, used);
    h->checksum = checkpoint_header_checksum(h);
}

void image_send(void)
{
    complete_header();
    stream_put(&mover.header, sizeof mover.header);
    stream_put(body, used);
}

void image_write(void)
{
    complete_header();
    const int fd = file_create(mover.number, IMAGE_SUFFIX);
    int error = store_write_all(fd, &mover.header, sizeof mover.header);
    if (!error)
        error = store_write_all(fd, body, used);
    if (error || close(fd) != 0) {
        if (!error)
            error = errno;
        fail_with_errno(error, "write the checkpoint to " STORE_MOUNT);
    }
}

static int order(const struct record *a, uint32_t kind, uint64_t owner)
{
    if (a->kind != kind)
        return a->kind < kind ? -1 : 1;
    return (a->owner > owner) - (a->owner < owner);
}

static int compare(const void *left, const void *right)
{
    const struct record *a = *(struct record *const *)left, *b = *(struct record *const *)right;
    return order(a, b->kind, b->owner) ? order(a, b->kind, b->owner) : (a > b) - (a < b);
}

static int read_body(uint64_t number)
{
    char path[STORE_PATH_MAX];
    checkpoint_path(mover.task, number, IMAGE_SUFFIX, path);
    const int fd = open(path, O_RDONLY);
    if (fd < 0)
        return errno;
    body = resize(body, used = capacity = mover.header.body_bytes);
    const int error = file_read_at(fd, body, used, sizeof mover.header);
    close(fd);
    if (error)
        return error;
    return crc32c(0, body, used) == mover.header.body_checksum ? 0 : EBADMSG;
}

static int sort_records(void)
{
    for (size_t at = 0; at < used; count++) {
        must(GROW_ARRAY(&sorted, count, 1, resize) ? E_OK : E_NO_MEMORY, "read the checkpoint");
        sorted[count] = image_record_at(body, used, &at);
        if (!sorted[count])
            return EBADMSG;
    }
    qsort(sorted, count, sizeof(struct record *), compare);
    return 0;
}

int image_read(uint64_t number)
{
    image_clear();
    TRY(checkpoint_header_read(mover.task, number, &mover.header));
    TRY(read_body(number));
    return sort_records();
}

void image_receive(void)
{
    image_clear();
    stream_get(&mover.header, sizeof mover.header);
    body = resize(body, used = capacity = mover.header.body_bytes);
    stream_get(body, used);
    if (mover.header.version > CHECKPOINT_VERSION || mover.header.task != mover.task || sort_records() != 0)
        fail(MOVER_FAILED, "its old node has sent an image that this node cannot read");
    mover.number = mover.header.number;
}

void *image_next(enum record_kind kind, uint64_t owner, size_t *cursor)
{
    for (size_t high = *cursor ? *cursor : count; *cursor < high;) {
        const size_t middle = (*cursor + high) / 2;
        if (order(sorted[middle], kind, owner == ANY_OWNER ? 0 : owner) < 0)
            *cursor = middle + 1;
        else
            high = middle;
    }
    if (*cursor >= count || sorted[*cursor]->kind != kind || (owner != ANY_OWNER && sorted[*cursor]->owner != owner))
        return NULL;
    return sorted[(*cursor)++] + 1;
}
