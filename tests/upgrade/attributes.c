/* attributes FILE [NAME VALUE]: sets an extended attribute of FILE, or prints all of them. */
#include <assert.h>
#include <stdio.h>
#include <string.h>
#include <sys/xattr.h>

int main(int argc, char **argv)
{
    static char names[4096], value[4096];
    assert(argc == 2 || argc == 4);
    if (argc == 4)
        return setxattr(argv[1], argv[2], argv[3], strlen(argv[3]), 0) != 0;
    const ssize_t names_bytes = listxattr(argv[1], names, sizeof names);
    assert(names_bytes >= 0);
    for (const char *name = names; name < names + names_bytes; name += strlen(name) + 1) {
        const ssize_t bytes = getxattr(argv[1], name, value, sizeof value);
        assert(bytes >= 0);
        printf("%s %s=%.*s\n", argv[1], name, (int)bytes, value);
    }
    return 0;
}
