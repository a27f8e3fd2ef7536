/* bad_volume TEXT: in an image without volumes, makes TEXT the link of the first, and expects an error for it. */
#include <abi/mounts.h>
#include <assert.h>
#include <idl/names.h>
#include <shoal/mounts.h>
#include <shoal/volumes.h>

int main(int count, char **arguments)
{
    char source[VOLUME_PATH_BYTES];
    assert(count == 2 && shoal_root_add_volume(0, "file", "/v", VOLUME_FILE) == E_INVALID);
    assert(names_symlink(shoal_root(), DEADLINE_NEVER, arguments[1], MOUNT_OUTSIDE "/volume") == E_OK);
    return shoal_root_volume(0, source) != E_IO;
}
