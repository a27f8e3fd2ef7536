/* Tar headers in the GNU format, which has long names, large numbers and holes. */
#include "archive.h"

struct sparse {
    char offset[12], bytes[12];
};

struct header {
    char name[100], mode[8], user[8], group[8], bytes[12], modified[12], checksum[8], type, target[100], magic[8];
    char unused[121];
    struct sparse extents[4];
    char has_more, whole_bytes[12], padding[17];
};

struct extension {
    struct sparse extents[21];
    char has_more, padding[7];
};

_Static_assert(sizeof(struct header) == TAR_BLOCK && sizeof(struct extension) == TAR_BLOCK, "one block each");

#define SET(field, number) set_number(field, sizeof(field), number)

/* In octal if that fits, and else in base 256. */
static void set_number(char *field, size_t width, uint64_t number)
{
    if (number >> 3 * (width - 1)) {
        field[0] = (char)0x80;
        for (; --width; number >>= 8)
            field[width] = (char)number;
        return;
    }
    for (width--; width--; number >>= 3)
        field[width] = (char)('0' + number % 8);
}

static void add_block(struct bytes *to, struct header *h)
{
    uint32_t sum = ' ' * sizeof h->checksum;
    memcpy(h->magic, "ustar  ", sizeof h->magic);
    for (size_t i = 0; i < sizeof *h; i++)
        sum += ((const uint8_t *)h)[i];
    SET(h->checksum, sum);
    bytes_add(to, h, sizeof *h);
}

/* A long one precedes the header, as a member of this type. */
static void set_text(struct bytes *to, char *field, char type, const char *text, size_t bytes)
{
    struct header h = {"././@LongLink", "0", "0", "0", .modified = "0", .type = type};
    memcpy(field, text, least(bytes, sizeof h.name));
    if (bytes < sizeof h.name)
        return;
    SET(h.bytes, bytes + 1);
    add_block(to, &h);
    memcpy(bytes_extend(to, bytes + 1 + tar_padding(bytes + 1)), text, bytes);
}

/* An empty extent at the file's end closes the list. Returns whether more follow. */
static char set_extents(struct sparse *fields, size_t count, const struct member *m, size_t *next)
{
    for (size_t i = 0; i < count && *next <= m->extent_count; i++, ++*next) {
        SET(fields[i].offset, *next < m->extent_count ? m->extents[*next].offset : m->entry->bytes);
        SET(fields[i].bytes, *next < m->extent_count ? m->extents[*next].bytes : 0);
    }
    return (char)(*next <= m->extent_count);
}

void tar_header_add(struct bytes *to, const struct member *m)
{
    const struct transfer_entry *e = m->entry;
    struct header h = {.type = e->kind == FILE_DIRECTORY ? '5' : '0'};
    size_t next = 0;
    if (m->first_path) {
        h.type = '1';
        set_text(to, h.target, 'K', m->first_path, strlen(m->first_path));
    } else if (e->kind == FILE_SYMLINK) {
        h.type = '2';
        set_text(to, h.target, 'K', (const char *)e + transfer_data_offset(e), e->data_bytes);
    } else if (e->kind == FILE_PIPE) {
        h.type = '6';
    } else if (m->data_bytes != e->bytes) {
        h.type = 'S';
        h.has_more = set_extents(h.extents, sizeof h.extents / sizeof *h.extents, m, &next);
        SET(h.whole_bytes, e->bytes);
    }
    set_text(to, h.name, 'L', m->path, strlen(m->path));
    SET(h.mode, e->mode);
    SET(h.user, e->user);
    SET(h.group, e->group);
    SET(h.bytes, m->data_bytes);
    SET(h.modified, e->modified_ns / 1000000000);
    add_block(to, &h);
    for (char has_more = h.has_more; has_more;) {
        struct extension *x = bytes_extend(to, sizeof *x);
        has_more = x->has_more = set_extents(x->extents, sizeof x->extents / sizeof *x->extents, m, &next);
    }
}
