/* Runs in the image that test_file_features.py makes: its extended attributes are read, changed and copied up. */
#include <assert.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

static char buffer[4096];

static void check_original(const char *path)
{
    assert(getxattr(path, "user.empty", buffer, sizeof buffer) == 0);
    assert(getxattr(path, "user.bytes", buffer, sizeof buffer) == 3840);
    for (int i = 0; i < 3840; i++)
        assert(buffer[i] == (char)i);
}

static void change(const char *path)
{
    check_original(path);
    assert(setxattr(path, "user.empty", "", 0, XATTR_CREATE) != 0 && setxattr(path, "user.new", "1", 1, 0) == 0);
    check_original(path);
    assert(!removexattr(path, "user.new") && !removexattr(path, "user.empty") && !removexattr(path, "user.bytes"));
    assert(listxattr(path, buffer, sizeof buffer) == 0);
}

int main(void)
{
    assert(read(open("/srv/written", O_RDONLY), buffer, sizeof buffer) == 500 && !memcmp(buffer + 495, "text\n", 5));
    assert(write(open("/srv/written", O_WRONLY | O_TRUNC), "new", 3) == 3);
    check_original("/srv/written");
    change("/srv/changed");
    change("/srv");
    change("/");
    assert(unlink("/srv/replaced") == 0 && mkdir("/srv/replaced", 0755) == 0);
    assert(listxattr("/srv/replaced", buffer, sizeof buffer) == 0);
    return 0;
}
