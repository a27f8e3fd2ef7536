/* Mounting, and the state that admins see. A thread of its own mounts, because DNS can take any time.
 * It mounts again if the root has become stale, which follows when the export was made anew. */
#include <abi/paging.h>
#include <base/compare.h>
#include <stdio.h>

#include "arbiter.h"
#include "contents.h"
#include "host.h"
#include "names.h"

#define RETRY_NS      NS_PER_S
#define LISTING_BYTES (64u << 10)

struct mount the_mount;

static const struct identity root_identity;
static pthread_cond_t is_wanted = PTHREAD_COND_INITIALIZER, has_tried = PTHREAD_COND_INITIALIZER;
static uint64_t attempts, wanted_attempts, tried_ns;
static err_t refusal; /* of the last attempt */

struct attempt {
    struct exchange mounting, asking;
    nfs_fh3 root;
    FSINFO3res limits;
    GETATTR3res attributes;
    char reason[256];
    bool is_refused;
};

static err_t explain(struct attempt *a, const struct program *program, err_t err)
{
    const char *host = the_mount.host;
    a->is_refused = err != E_UNREACHABLE && err != E_CONN_REFUSED && err != E_NOT_FOUND;
    if (err == E_UNREACHABLE)
        snprintf(a->reason, sizeof a->reason, "%s does not answer", host);
    else if (!a->is_refused)
        snprintf(a->reason, sizeof a->reason, "%s runs no NFS version 3 server", host);
    else if (err == E_ACCESS || err == E_NOT_PERMITTED || err == E_NO_ENTRY || err == E_STALE)
        snprintf(a->reason, sizeof a->reason, "the server has no export %s, or does not admit this node",
                 the_mount.export);
    else if (err == E_NOT_DIRECTORY)
        snprintf(a->reason, sizeof a->reason, "the export %s is not a directory", the_mount.export);
    else
        snprintf(a->reason, sizeof a->reason, "the %s server of %s has failed", program->name, host);
    return err;
}

/* Linux takes an empty list and AUTH_NONE to allow AUTH_SYS. */
static bool takes_plain_ids(const mountres3_ok *ok)
{
    for (uint32_t i = 0; i < ok->auth_flavors.auth_flavors_len; i++)
        if (ok->auth_flavors.auth_flavors_val[i] == AUTH_UNIX || ok->auth_flavors.auth_flavors_val[i] == AUTH_NONE)
            return true;
    return !ok->auth_flavors.auth_flavors_len;
}

/* Each result begins with its status. Those of MOUNT have the numbers of NFS. */
static err_t ask(struct attempt *a, const struct procedure *procedure, void *arguments, void *result)
{
    const struct program *program = procedure == &mount_MNT ? &mount_program : &nfs_program;
    struct exchange *e = procedure == &mount_MNT ? &a->mounting : &a->asking;
    const struct call_text text = {.procedure = procedure, .arguments = arguments, .who = &root_identity};
    exchange_end(e);
    err_t err = exchange_call(program, &text, e, result);
    if (!err && *(nfsstat3 *)result == NFS3ERR_JUKEBOX)
        err = E_UNREACHABLE;
    if (!err)
        err = error_of_status(*(nfsstat3 *)result);
    if (err)
        return explain(a, program, err);
    return E_OK;
}

/* Without the global mutex. */
static err_t ask_server(struct attempt *a)
{
    mountres3 mounted;
    const mountres3_ok *ok = &mounted.mountres3_u.mountinfo;
    if (!host_resolve(the_mount.host)) {
        snprintf(a->reason, sizeof a->reason, "the host name %s is unknown", the_mount.host);
        return E_UNREACHABLE;
    }
    TRY(ask(a, &mount_MNT, &(dirpath){(char *)the_mount.export}, &mounted));
    if (!takes_plain_ids(ok)) {
        snprintf(a->reason, sizeof a->reason, "the export requires Kerberos; only sec=sys is supported");
        a->is_refused = true;
        return E_ACCESS;
    }
    a->root = (nfs_fh3){{ok->fhandle.fhandle3_len, ok->fhandle.fhandle3_val}};
    TRY(ask(a, &nfs_FSINFO, &(FSINFO3args){a->root}, &a->limits));
    TRY(ask(a, &nfs_GETATTR, &(GETATTR3args){a->root}, &a->attributes));
    const bool is_directory = a->attributes.GETATTR3res_u.resok.obj_attributes.type == NF3DIR;
    if (is_directory)
        return E_OK;
    return explain(a, &nfs_program, E_NOT_DIRECTORY);
}

static uint32_t transfer_bytes(uint32_t most)
{
    uint32_t bytes = TRANSFER_BYTES_MAX;
    while (bytes > most && bytes > PAGE_BYTES)
        bytes /= 2;
    return bytes;
}

static err_t adopt(struct attempt *a)
{
    const FSINFO3resok *limits = &a->limits.FSINFO3res_u.resok;
    struct inode *root = inode_find(&a->root, &a->attributes.GETATTR3res_u.resok.obj_attributes, rpc_next_number);
    if (!root) {
        snprintf(a->reason, sizeof a->reason, "out of memory");
        return E_NO_MEMORY;
    }
    if (!the_mount.root) {
        the_mount.read_bytes = transfer_bytes(limits->rtmax);
        the_mount.write_bytes = transfer_bytes(limits->wtmax);
        the_mount.listing_bytes = (uint32_t)smaller(the_mount.read_bytes, LISTING_BYTES);
        the_mount.file_bytes_max = limits->maxfilesize ? smaller(limits->maxfilesize, INT64_MAX) : INT64_MAX;
    }
    inode_release(the_mount.root);
    the_mount.root = root;
    return E_OK;
}

static void mounting_thread(void *unused)
{
    client_enter();
    for (;;) {
        struct attempt a = {0};
        while (attempts >= wanted_attempts)
            (void)client_wait(&is_wanted);
        client_leave();
        err_t err = ask_server(&a);
        client_enter();
        if (!err)
            err = adopt(&a);
        refusal = E_OK;
        if (a.is_refused)
            refusal = err == E_IO ? E_IO : E_ACCESS;
        if (err)
            host_report(a.is_refused ? NET_MOUNT_REFUSED : NET_MOUNT_UNREACHABLE, a.reason);
        else
            host_report(NET_MOUNT_UP, "");
        exchange_end(&a.mounting);
        exchange_end(&a.asking);
        attempts++;
        tried_ns = host_now();
        pthread_cond_broadcast(&has_tried);
    }
}

static void on_link_changed(const char *problem)
{
    char reason[256] = "";
    if (problem)
        snprintf(reason, sizeof reason, "%s %s", the_mount.host, problem);
    host_report(problem ? NET_MOUNT_UNREACHABLE : NET_MOUNT_UP, reason);
}

bool mount_start(void)
{
    the_mount.link = (struct link){.program = &nfs_program, .changed = on_link_changed};
    wanted_attempts = 1;
    return inodes_start() && names_start() && host_start_thread(mounting_thread, NULL);
}

static bool is_mounted(void)
{
    return the_mount.root && !the_mount.root->is_stale;
}

static err_t await_attempt(void)
{
    const uint64_t wanted = wanted_attempts = attempts + 1;
    pthread_cond_signal(&is_wanted);
    while (attempts < wanted)
        TRY(client_wait(&has_tried));
    return E_OK;
}

err_t mount_await(void)
{
    while (!is_mounted()) {
        const bool is_due = !attempts || host_now() - tried_ns >= RETRY_NS;
        if (!is_due && refusal)
            return refusal;
        TRY(is_due ? await_attempt() : client_pause(&has_tried, RETRY_NS));
    }
    return E_OK;
}

void mount_probe(void)
{
    err_t err = E_STALE;
    if (is_mounted()) {
        struct inode *root = inode_hold(the_mount.root);
        err = inode_fetch_attributes(root, &root_identity);
        inode_release(root);
    }
    if (!err)
        host_report(NET_MOUNT_UP, "");
    if (err && err != E_INTERRUPTED)
        err = await_attempt();
    if (err == E_INTERRUPTED && (is_mounted() ? !the_mount.link.has_problem : !attempts)) {
        the_mount.link.has_problem = is_mounted();
        on_link_changed("does not answer");
    }
}

void mount_tick(void)
{
    rpc_tick(&the_mount.link);
    appends_tick();
    writes_tick();
    lock_manager_tick();
}
