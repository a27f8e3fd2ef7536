/* capture.msg, for the checkpoints and journals of release 0.3. serve_recovery.c has all else that the mover needs. */
#include "server/server.h"

#include <abi/saved.h>
#include <os/capture.h>

/* Blocks. */
static err_t on_load(struct request *r, const struct capture_load_in *in, struct capture_load_out *out)
{
    if (!capture_is_permitted(in->authority))
        return E_NO_RIGHT;
    if (in->what != SAVED_LENGTH || in->record_length != sizeof(uint64_t) || !r->badge || badge_user(r->badge))
        return E_BAD_MESSAGE;
    struct file *file = badge_opener(r->badge)->file;
    mutex_lock(&file->mutex);
    const err_t err = file_take_back(file, *(const uint64_t *)in->record, in->subject);
    mutex_unlock(&file->mutex);
    return err;
}

const struct capture_server capture_handlers = {.load = on_load};
