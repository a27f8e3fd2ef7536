/* POSIX ACLs. */
#include "probes.h"

#define ACCESS  "system.posix_acl_access"
#define DEFAULT "system.posix_acl_default"

enum { OWNER = 1, USER = 2, OWNING_GROUP = 4, GROUP = 8, MASK = 16, OTHERS = 32 };

struct acl {
    uint32_t version;
    struct entry {
        uint16_t tag, permissions;
        uint32_t id;
    } entries[16];
};

#define SET(path, name, ...)                                                                                           \
    setxattr(path, name, &(struct acl){2, {__VA_ARGS__}}, 4 + sizeof((struct entry[]){__VA_ARGS__}), 0)

static const char *holder_of(struct entry e)
{
    if (e.tag == USER)
        return e.id == geteuid() ? "self" : "somebody";
    if (e.tag == GROUP)
        return e.id == further_group ? "further" : "some group";
    return e.id == UINT32_MAX ? "" : "an id";
}

static void say_acl(const char *what, const char *path, const char *name)
{
    struct acl acl;
    char text[400] = "";
    const ssize_t bytes = getxattr(path, name, &acl, sizeof acl);
    if (bytes < 0) {
        say_outcome(what, bytes);
        return;
    }
    for (const struct entry *e = acl.entries; e < acl.entries + bytes / sizeof *e; e++)
        sprintf(text + strlen(text), " %d,%s,%o", e->tag, holder_of(*e), e->permissions);
    say(what, "version %u%s", acl.version, text);
}

static void inheritance(void)
{
    MUST(chdir("../with_default"));
    say_acl("A default ACL", ".", DEFAULT);
    new_file("file", 0666);
    say_file("A new file under a default ACL", "file");
    say_acl("Its ACL", "file", ACCESS);
    MUST(open("exclusive", O_WRONLY | O_CREAT | O_EXCL, 0666));
    say_file("A new file with O_EXCL under a default ACL", "exclusive");
    say_acl("The ACL of that file", "exclusive", ACCESS);
    new_file("private", 0600);
    say_file("A new private file under a default ACL", "private");
    MUST(mkfifo("pipe", 0666));
    say_file("A new named pipe under a default ACL", "pipe");
    MUST(bound_socket("socket"));
    say_file("A new socket under a default ACL", "socket");
    MUST(mkdir("directory", 0777));
    say_file("A new directory under a default ACL", "directory");
    new_file("directory/file", 0666);
    say_file("A new file in that directory", "directory/file");
    umask(0);
    MUST(open("unmasked", O_WRONLY | O_CREAT | O_EXCL, 0777));
    say_file("A new file with O_EXCL and no umask under a default ACL", "unmasked");
}

static void defaults(void)
{
    new_file("before", 0666);
    say_acl("The default ACL of a file", "before", DEFAULT);
    say_outcome("Giving a file a default ACL", SET("before", DEFAULT, {OWNER, 7}, {OWNING_GROUP, 7}, {OTHERS, 0}));
    say_outcome("Setting a default ACL", SET(".", DEFAULT, {OWNER, 7}, {OWNING_GROUP, 7}, {OTHERS, 0}));
    say_acl("That default ACL", ".", DEFAULT);
    new_file("during", 0666);
    say_file("A new file after that", "during");
    MUST(SET(".", ACCESS, {OWNER, 7}, {OWNING_GROUP, 0}, {GROUP, 5, further_group}, {MASK, 5}, {OTHERS, 0}));
    say_number("The list of a directory's two ACLs", listxattr(".", NULL, 0));
    say_outcome("Removing a default ACL", removexattr(".", DEFAULT));
    say_acl("The directory's other ACL", ".", ACCESS);
    new_file("after", 0666);
    say_file("A new file after the removal", "after");
}

static void access_lists(void)
{
    const int fd = new_file("file", 0644);
    say_acl("The ACL of a plain file", "file", ACCESS);
    say_number("The list of a plain file's attributes", flistxattr(fd, NULL, 0));
    say_outcome("Setting an ACL", SET("file", ACCESS, {OWNER, 6}, {USER, 4, geteuid()}, {OWNING_GROUP, 0},
                                      {GROUP, 6, further_group}, {MASK, 6}, {OTHERS, 0}));
    say_file("The file with that ACL", "file");
    say_number("The size of an open file's ACL", fgetxattr(fd, ACCESS, NULL, 0));
    MUST(chmod("file", 0640));
    say_acl("The ACL after chmod", "file", ACCESS);
    say_outcome("Removing an ACL", fremovexattr(fd, ACCESS));
    say_file("The file without its ACL", "file");
    say_outcome("Setting an ACL that is only a mode", SET("file", ACCESS, {OWNER, 7}, {OWNING_GROUP, 5}, {OTHERS, 1}));
    say_file("The file with that mode", "file");
    say_acl("The ACL of the file with that mode", "file", ACCESS);
    say_outcome("An ACL without a mask",
                SET("file", ACCESS, {OWNER, 6}, {OWNING_GROUP, 0}, {GROUP, 6, further_group}, {OTHERS, 0}));
    say_outcome("An ACL out of order", SET("file", ACCESS, {OWNING_GROUP, 0}, {OWNER, 6}, {OTHERS, 0}));
    say_outcome("An ACL that is cut short", setxattr("file", ACCESS, "\2\0\0\0\1", 5, 0));
    say_outcome("Setting a foreign file's ACL", SET("../writable", ACCESS, {OWNER, 6}, {OWNING_GROUP, 0}, {OTHERS, 0}));
    say_acl("The ACL of an unreadable file", "../foreign", ACCESS);
    MUST(symlink("file", "link"));
    say_outcome("The ACL of a symbolic link", lgetxattr("link", ACCESS, NULL, 0));
    say_outcome("Setting a user's attribute", setxattr("file", "user.a", "b", 1, 0));
    say_outcome("Reading a user's attribute", getxattr("file", "user.a", NULL, 0));
}

/* The test checks at the server that the copy names the same users. */
static void copies(void)
{
    struct acl acl;
    const int bytes = MUST(getxattr("../by_acl", ACCESS, &acl, sizeof acl));
    say_outcome("Copying an ACL with unknown users",
                fsetxattr(new_file("../copied_acl", 0600), ACCESS, &acl, bytes, 0));
}

probe *const acl_probes[] = {inheritance, defaults, access_lists, copies, NULL};
