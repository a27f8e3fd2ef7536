/* Uses what the headers of SDK 0.2 offered beyond POSIX. */
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <idl/names.h>
#include <ndbm.h>
#include <os/owners.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <wchar.h>

static int fail_to_read(void *cookie, char *to, int bytes)
{
    return -1;
}

static void own_errno(void)
{
    static struct _reent other;
    assert(!_fopen_r(&other, "/no/such/file", "r") && errno == ENOENT);
    assert(!_fopen_r(&other, "/tmp/file", "?") && other._errno == EINVAL);
}

static void formats(void)
{
    char small[4];
    wchar_t wide[8];
    size_t length = sizeof small;
    double number;
    assert(asnprintf(small, &length, "%d", 123) == small && length == 3 && strcmp(small, "123") == 0);
    length = sizeof small;
    char *grown = _asniprintf_r(_REENT, small, &length, "%d", 1234);
    assert(grown != small && length == 4 && strcmp(grown, "1234") == 0);
    free(grown);
    assert(_sscanf_r(_REENT, "2.5", "%lf", &number) == 1 && _swprintf_r(_REENT, wide, 8, L"%.2f", number) == 4);
    assert(wcscmp(wide, L"2.50") == 0);
}

static void database(void)
{
    const datum key = {"key", 3};
    DBM *db = dbm_open("/tmp/old", O_RDWR | O_CREAT, 0644);
    assert(db && dbm_store(db, key, (datum){"value", 6}, DBM_INSERT) == 0);
    dbm_close(db);
    db = dbm_open("/tmp/old", O_RDONLY, 0);
    assert(db && strcmp(dbm_fetch(db, key).dptr, "value") == 0);
}

static err_t describe_admins_folder(const char *path, struct file_attributes *attributes_out)
{
    *attributes_out = (struct file_attributes){.kind = FILE_DIRECTORY, .mode = 0755};
    return E_OK;
}

static void permissions(void)
{
    uint8_t bytes[IPC_BYTES_MAX];
    struct msg request = {.bytes = bytes};
    assert(!names_unlink_in_encode(&(struct names_unlink_in){.path = "/a/b", .path_length = 4}, &request));
    assert(owners_check(&request, describe_admins_folder) == E_ACCESS);
    assert(owners_new_mode(BADGE_USER_ROLE, "/a", 0600) == (0600 | MODE_USER_OWNS));
    assert(owners_new_mode(0, "/a", 0600) == 0600);
}

int main(void)
{
    permissions();
    own_errno();
    formats();
    database();
    FILE *failing = funopen(NULL, fail_to_read, NULL, NULL, NULL);
    assert(_getc_r(_REENT, failing) == EOF && ferror(failing));
    _srand48_r(_REENT, 7);
    assert(lrand48() == 572184555 && _setenv_r(_REENT, "WORD", "works", 1) == 0);
    return _fprintf_r(_REENT, _stdout_r(_REENT), "%s %.1f\n", getenv("WORD"), 0.2) < 0;
}
