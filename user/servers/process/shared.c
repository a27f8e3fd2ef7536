/* Where the processes of a node find the Memory behind a file that they map with MAP_SHARED. */
#include "process.h"

#include <os/syscall.h>

#define FILES_MAX 1024u

static struct shared_file {
    uint64_t device, inode;
    handle_t memory;
    uint32_t user;   /* user ids share no Memory, because this server cannot check who may write the file */
    uint32_t tokens; /* 0: free */
} files[FILES_MAX];

static struct shared_file *find_or_free(uint64_t device, uint64_t inode)
{
    struct shared_file *unused = NULL;
    for (struct shared_file *f = files; f < files + FILES_MAX; f++) {
        if (f->tokens && f->device == device && f->inode == inode)
            return f;
        if (!f->tokens && !unused)
            unused = f;
    }
    return unused;
}

err_t serve_shared(struct request *r, const struct process_shared_in *in, struct process_shared_out *out)
{
    struct shared_file *f = find_or_free(in->device, in->inode);
    if (r->remote || !f)
        return r->remote ? E_NODE_BOUND : E_FULL;
    if (f->tokens && f->user != caller_user(r))
        return E_ACCESS;
    err_t err =
        os_handle_mint(server_state.endpoint, BADGE_SHARED | (uint64_t)(f - files), RIGHT_TRANSFER, &out->token);
    if (err)
        return err;
    if (!f->tokens)
        *f = (struct shared_file){in->device, in->inode, request_take(r, in->fresh), caller_user(r), 0};
    f->tokens++;
    out->token_give = true;
    out->memory = f->memory;
    return E_OK;
}

void shared_token_closed(uint32_t index)
{
    if (--files[index].tokens == 0)
        os_handle_close(files[index].memory);
}
