/* The bundle as a tree of directories. */
#include <bundle/tree.h>
#include <stdlib.h>
#include <test/check.h>

static struct {
    struct bundle_header header;
    struct bundle_part parts[6];
    uint8_t data[64];
} image;
static struct bundle_tree fs;

static void add(const char *name, uint32_t kind, uint64_t bytes)
{
    struct bundle_part *part = &image.parts[image.header.part_count++];
    snprintf(part->name, sizeof part->name, "%s", name);
    part->kind = kind;
    part->offset = offsetof(__typeof__(image), data);
    part->bytes = bytes;
}

static err_t set_up(void)
{
    memset(&image, 0, sizeof image);
    memcpy(image.header.magic, BUNDLE_MAGIC, 8);
    image.header.table_offset = offsetof(__typeof__(image), parts);
    add("kernel", BUNDLE_KERNEL, 8);
    add("bin/sh", BUNDLE_FILE, 8);
    add("bin/wc", BUNDLE_FILE, 8);
    add("sym/kernel", BUNDLE_SYMBOLS, 8);
    add("share/text/a", BUNDLE_FILE, 8);
    add("share/b", BUNDLE_FILE, 8);
    return bundle_tree_init(&fs, &image, sizeof image);
}

static void expect_list(const char *path, const char *expected)
{
    char text[200] = "";
    struct bundle_tree_entry entry;
    uint64_t position = 0;
    while (bundle_tree_entry(&fs, path, &position, &entry)) {
        strcat(strcat(text, entry.name), entry.directory ? "/" : "");
        strcat(text, " ");
    }
    CHECK_STRING(text, expected);
}

static bool is_directory(const char *path)
{
    return bundle_tree_first(&fs, path + 1, strlen(path + 1)) && !bundle_tree_find(&fs, path);
}

static void add_index(void)
{
    bundle_tree_index(&fs, calloc(1, bundle_tree_index_bytes(&fs)));
}

static void check_tree(void)
{
    expect_list("/", "bin/ share/ ");
    expect_list("/bin", "sh wc ");
    expect_list("/share", "text/ b ");
    expect_list("/share/text", "a ");
    expect_list("/sha", "");
    CHECK(bundle_tree_find(&fs, "/bin/sh") != NULL);
    CHECK(bundle_tree_find(&fs, "/bin") == NULL && bundle_tree_find(&fs, "/kernel") == NULL &&
          bundle_tree_find(&fs, "/") == NULL);
    CHECK(is_directory("/bin") && is_directory("/share/text"));
    CHECK(!is_directory("/bin/sh") && !is_directory("/sym") && !is_directory("/bi"));
    CHECK(bundle_tree_first(&fs, "share", strlen("share")) == &image.parts[4]);
    CHECK(bundle_tree_inode(&fs, "/bin") != bundle_tree_inode(&fs, "/bin/sh"));
    CHECK(bundle_tree_inode(&fs, "/share") != bundle_tree_inode(&fs, "/share/text"));
}

static void test_tree(void)
{
    CHECK_EQUAL(set_up(), E_OK);
    check_tree();
    add_index();
    check_tree();
    free(fs.slots);
}

static void test_damage(void)
{
    set_up();
    image.parts[2].offset = sizeof image - 4;
    CHECK_EQUAL(bundle_tree_init(&fs, &image, sizeof image), E_CORRUPT);
    set_up();
    memset(image.parts[1].name, 'x', BUNDLE_NAME_MAX);
    CHECK_EQUAL(bundle_tree_init(&fs, &image, sizeof image), E_CORRUPT);
    set_up();
    image.header.part_count++;
    CHECK_EQUAL(bundle_tree_init(&fs, &image, sizeof image), E_CORRUPT);
    set_up();
    image.header.table_offset = UINT64_MAX - 8;
    CHECK_EQUAL(bundle_tree_init(&fs, &image, sizeof image), E_CORRUPT);
    CHECK_EQUAL(bundle_tree_init(&fs, &image, 10), E_CORRUPT);
}

static void test_many_parts(void)
{
    enum { COUNT = (1 << 16) + 1 };
    static struct {
        struct bundle_header header;
        struct bundle_part parts[COUNT];
    } large;
    memcpy(large.header.magic, BUNDLE_MAGIC, 8);
    large.header.part_count = COUNT;
    large.header.table_offset = sizeof large.header;
    for (uint32_t i = 0; i < COUNT; i++) {
        snprintf(large.parts[i].name, BUNDLE_NAME_MAX, "%s/%u", i < COUNT - 1 ? "aa" : "b", i);
        large.parts[i].kind = BUNDLE_FILE;
    }
    CHECK_EQUAL(bundle_tree_init(&fs, &large, sizeof large), E_OK);
    add_index();
    expect_list("/", "aa/ b/ ");
    CHECK(bundle_tree_find(&fs, "/b/65536") == &large.parts[COUNT - 1]);
    CHECK(bundle_tree_inode(&fs, "/aa") != bundle_tree_inode(&fs, "/b"));
    struct bundle_tree_entry entry;
    uint32_t listed = 0;
    for (uint64_t position = 0; bundle_tree_entry(&fs, "/aa", &position, &entry); listed++) {
        char path[BUNDLE_NAME_MAX + sizeof "/aa/"];
        snprintf(path, sizeof path, "/aa/%s", entry.name);
        CHECK(bundle_tree_find(&fs, path) == &large.parts[listed]);
    }
    CHECK_EQUAL(listed, COUNT - 1);
    free(fs.slots);
}

int main(void)
{
    RUN(test_tree);
    RUN(test_damage);
    RUN(test_many_parts);
    return 0;
}
