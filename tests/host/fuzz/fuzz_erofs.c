/* The EROFS reader: any bytes give an error or a tree, and are read only where they exist. The input repeats to make a
 * larger file system, so that directories of several blocks are reached. */
#include <images/erofs.h>

#include "fuzz.h"

#define COPIES    8u
#define STEPS_MAX 300u

static uint32_t steps;

static err_t read_repeated(void *context, uint64_t position, void *to, size_t bytes)
{
    const struct input *in = context;
    MUST(position <= in->left * COPIES && bytes <= in->left * COPIES - position);
    for (size_t i = 0; i < bytes; i++)
        ((uint8_t *)to)[i] = in->at[(position + i) % in->left];
    return E_OK;
}

static void visit(const struct erofs *fs, uint64_t inode)
{
    struct file_attributes attributes;
    struct erofs_data data;
    struct erofs_entry entry;
    char text[EROFS_LINK_MAX + 1];
    static char xattrs[XATTR_SET_MAX];
    uint32_t xattr_bytes;
    uint64_t found;
    if (erofs_inode(fs, inode, &attributes, &data) != E_OK)
        return;
    const size_t end_bytes = data.bytes < sizeof text ? data.bytes : sizeof text;
    MUST(data.bytes == attributes.bytes && erofs_read(fs, &data, data.bytes - end_bytes, text, end_bytes) == E_OK);
    if (erofs_xattrs(fs, &data, xattrs, &xattr_bytes) == E_OK)
        MUST(xattr_bytes <= sizeof xattrs && (data.xattr_bytes || !xattr_bytes));
    if (attributes.kind == FILE_SYMLINK && erofs_readlink(fs, &data, text) == E_OK)
        MUST(strlen(text) == data.bytes);
    for (uint64_t position = 0; attributes.kind == FILE_DIRECTORY && steps++ < STEPS_MAX &&
                                erofs_next(fs, &data, &position, &entry) == E_OK;) {
        MUST(entry.name[0] && !strchr(entry.name, '/') && strcmp(entry.name, "..") != 0);
        (void)erofs_lookup(fs, &data, entry.name, &found);
        visit(fs, entry.inode);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    struct input in = {data, bytes};
    struct erofs fs = {.read = read_repeated, .context = &in, .bytes = bytes * COPIES};
    steps = 0;
    if (erofs_open(&fs) == E_OK)
        visit(&fs, fs.root);
    return 0;
}
