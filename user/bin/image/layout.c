/* Lays out an EROFS file system with liberofs. The library only reserves the blocks of regular files. What it writes
 * itself is kept as pieces in memory. */
#include "saving.h"

#include <base/assert.h>
#include <base/time_units.h>
#include <base/vector.h>
#include <erofs/block_list.h>
#include <erofs/cache.h>
#include <erofs/inode.h>
#include <erofs/print.h>
#include <erofs/xattr.h>
#include <stdarg.h>

#define BLOCK_BITS 12u

static struct erofs_sb_info super = {.blkszbits = BLOCK_BITS};
static struct layout layout;

/* ---- memory: liberofs ignores some failures, so none may reach it ---- */

static void *allocated(void *memory)
{
    if (!memory)
        adding_refuse("out of memory");
    return memory;
}

void *build_allocate(size_t bytes)
{
    return allocated(malloc(bytes));
}

void *build_allocate_zeroed(size_t count, size_t bytes)
{
    return allocated(calloc(count, bytes));
}

/* Returns its index. */
static size_t add_piece(struct piece piece)
{
    if (!GROW_ARRAY(&layout.pieces, layout.count, 1, realloc))
        allocated(NULL);
    layout.pieces[layout.count] = piece;
    return layout.count++;
}

/* ---- what liberofs calls ---- */

struct erofs_configure cfg;

ssize_t erofs_io_pwrite(struct erofs_vfile *vf, const void *buf, u64 pos, size_t len)
{
    add_piece((struct piece){.position = pos, .bytes = len, .metadata = memcpy(build_allocate(len), buf, len)});
    return (ssize_t)len;
}

ssize_t erofs_io_fallocate(struct erofs_vfile *vf, u64 offset, size_t len, bool pad)
{
    return 0;
}

/* Reports the blocks of a file. `srcoff` is its i_ino[1]. */
void tarerofs_blocklist_write(erofs_blk_t blkaddr, erofs_blk_t nblocks, erofs_off_t srcoff, unsigned int zeroedlen)
{
    ASSERT(srcoff < layout.count && layout.pieces[srcoff].path);
    layout.pieces[srcoff].position = (uint64_t)blkaddr << BLOCK_BITS;
}

void erofs_msg(int dbglv, const char *fmt, ...)
{
    va_list arguments;
    va_start(arguments, fmt);
    vfprintf(stderr, fmt, arguments);
    va_end(arguments);
}

const char *erofs_fspath(const char *fullpath)
{
    return fullpath;
}

/* The library needs these two for a progress line, which `image build` does not show. */
char *erofs_trim_for_progressinfo(const char *str, int placeholder)
{
    return NULL;
}

void erofs_update_progressinfo(const char *fmt, ...) {}

/* ---- the tree ---- */

static void check(int result)
{
    if (result < 0)
        adding_refuse("cannot lay out its files: %s", strerror(-result));
}

static void check_size(uint64_t bytes)
{
    if (bytes > IMAGE_ROOT_BYTES_MAX)
        adding_refuse("the image is too large: the limit is %llu GiB unpacked", IMAGE_ROOT_BYTES_MAX >> 30);
}

static void add_name(struct erofs_inode *parent, const char *path, struct erofs_inode *file)
{
    struct erofs_dentry *entry = erofs_d_alloc(parent, strrchr(path, '/') + 1);
    ASSERT(!IS_ERR(entry));
    entry->inode = file;
    entry->type = erofs_mode_to_ftype(file->i_mode);
}

/* The piece borrows the file's path, so it holds a reference. */
static void reserve_contents(struct erofs_inode *file, const struct file_attributes *a)
{
    check_size(layout.bytes += a->bytes);
    file->i_size = a->bytes;
    file->datasource = EROFS_INODE_DATA_SOURCE_RESVSP;
    file->i_ino[1] = add_piece(
        (struct piece){.bytes = a->bytes, .path = erofs_igrab(file)->i_srcpath, .modified_ns = a->modified_ns});
}

struct erofs_inode *layout_add(struct erofs_inode *parent, const char *path, const struct file_attributes *attributes,
                               const char *target)
{
    static const umode_t types[] = {
        [FILE_REGULAR] = S_IFREG, [FILE_DIRECTORY] = S_IFDIR, [FILE_SYMLINK] = S_IFLNK, [FILE_PIPE] = S_IFIFO};
    ASSERT(attributes->kind < sizeof types / sizeof *types && types[attributes->kind]);
    struct erofs_inode *file = erofs_new_inode(&super);
    file->i_parent = parent ? parent : file;
    file->i_srcpath = allocated(strdup(path));
    file->i_mode = (umode_t)(types[attributes->kind] | attributes->mode);
    file->i_uid = attributes->user;
    file->i_gid = attributes->group;
    file->i_mtime = attributes->modified_ns / NS_PER_S;
    file->i_mtime_nsec = (uint32_t)(attributes->modified_ns % NS_PER_S);
    file->i_nlink = 1;
    if (target) {
        file->i_link = allocated(strdup(target));
        file->i_size = strlen(target);
    } else if (attributes->kind == FILE_DIRECTORY) {
        check(erofs_init_empty_dir(file));
    } else if (attributes->kind == FILE_REGULAR && attributes->bytes) {
        reserve_contents(file, attributes);
    }
    if (parent)
        add_name(parent, path, file);
    return file;
}

void layout_link(struct erofs_inode *parent, const char *path, struct erofs_inode *file)
{
    file->i_nlink++;
    add_name(parent, path, erofs_igrab(file));
}

void layout_set_xattr(struct erofs_inode *file, char *name, const void *value, size_t bytes)
{
    check(erofs_setxattr(file, name, value, bytes));
}

static int by_position(const void *a, const void *b)
{
    const struct piece *first = a, *second = b;
    return (first->position > second->position) - (first->position < second->position);
}

struct layout layout_finish(struct erofs_inode *top)
{
    erofs_blk_t blocks;
    arc4random_buf(super.uuid, sizeof super.uuid); /* no two builds have the same hash */
    super.bmgr = erofs_buffer_init(&super, 0);
    struct erofs_buffer_head *superblock = erofs_reserve_sb(super.bmgr);
    ASSERT(!IS_ERR(superblock));
    check(erofs_rebuild_dump_tree(top, false));
    check(erofs_bflush(super.bmgr, NULL));
    check(erofs_writesb(&super, superblock, &blocks));
    layout.bytes = (uint64_t)blocks << BLOCK_BITS;
    check_size(layout.bytes);
    qsort(layout.pieces, layout.count, sizeof *layout.pieces, by_position);
    for (const struct piece *p = layout.pieces, *end = p + layout.count; p < end; p++)
        ASSERT(p->position + p->bytes <= (p + 1 < end ? p[1].position : layout.bytes));
    return layout;
}
