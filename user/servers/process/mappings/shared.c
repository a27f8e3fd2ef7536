/* Where the processes of a node find the Memory behind a file that they map with MAP_SHARED. */
#include "process.h"

#include <os/syscall.h>

#define FILES_MAX 1024u

static struct shared_file {
    uint64_t device, inode;
    handle_t memory;
    uint32_t user;   /* user ids share no Memory, because this server cannot check who may write the file */
    uint32_t tokens; /* 0: free */
    handle_t file;   /* that gets the stores which are left when the last token closes */
    struct write_back saving;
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

static err_t mint_token(const struct shared_file *f, handle_t *token_out)
{
    return os_handle_mint(server_state.endpoint, BADGE_SHARED | (uint64_t)(f - files), RIGHT_TRANSFER, token_out);
}

err_t serve_shared(struct request *r, const struct process_shared_in *in, struct process_shared_out *out)
{
    struct shared_file *f = find_or_free(in->device, in->inode);
    if (r->remote)
        return E_NODE_BOUND;
    if (!f)
        return E_FULL;
    if (f->tokens && f->user != caller_user(r))
        return E_ACCESS;
    err_t err = mint_token(f, &out->token);
    if (err)
        return err;
    if (!f->tokens)
        *f = (struct shared_file){in->device, in->inode, request_take(r, in->fresh), .user = caller_user(r)};
    f->tokens++;
    out->token_give = true;
    out->memory = f->memory;
    return E_OK;
}

err_t serve_write_back(struct request *r, const struct process_write_back_in *in, struct process_write_back_out *out)
{
    struct shared_file *f = find_or_free(in->device, in->inode);
    if (r->remote || !f || !f->tokens)
        return E_NOT_FOUND;
    if (f->user != caller_user(r))
        return E_ACCESS;
    if (f->file)
        os_handle_close(f->file);
    f->file = request_take(r, in->file);
    return E_OK;
}

/* The write-back holds a token, so that a program that maps the file meanwhile sees the stores. */
void shared_token_closed(uint32_t index)
{
    struct shared_file *f = &files[index];
    if (--f->tokens > 0)
        return;
    f->saving = (struct write_back){f->memory, f->file, HANDLE_NONE};
    f->file = HANDLE_NONE;
    if (f->saving.file && mint_token(f, &f->saving.token) == E_OK) {
        f->tokens++;
        write_back_start(&f->saving);
        return;
    }
    if (f->saving.file)
        os_handle_close(f->saving.file);
    os_handle_close(f->memory);
}
