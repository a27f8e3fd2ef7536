#include "messages.h"

#include <arpa/inet.h>
#include <base/hash_table.h>
#include <base/list.h>
#include <stdlib.h>
#include <string.h>

#define GROUPS_SENT_MAX  16u
#define CREDENTIAL_BYTES 400u

const struct program nfs_program = {NFS_PROGRAM, NFS_V3, "NFS version 3"},
                     mount_program = {MOUNT_PROGRAM, MOUNT_V3, "MOUNT version 3"},
                     lock_program = {NLM_PROGRAM, NLM_V4, "NLM version 4"},
                     port_program = {PMAP_PROGRAM, PMAP_V2, "rpcbind"};
char machine_name[64] = "shoal";

/* The codecs call these parts of libnfs, which are not linked. */
void rpc_set_error(struct rpc_context *context, const char *format, ...);
char *rpc_get_error(struct rpc_context *context);
uint64_t rpc_current_time(void);

void rpc_set_error(struct rpc_context *context, const char *format, ...) {}

char *rpc_get_error(struct rpc_context *context)
{
    return "";
}

uint64_t rpc_current_time(void)
{
    return 0;
}

/* ---- identities ---- */

struct known_identity {
    struct hash_link link;
    struct identity identity;
    uint32_t groups[];
};

const struct identity *identity_find(const struct identity *like)
{
    static struct hash_link *buckets[509];
    static struct hash_table known = {buckets, sizeof buckets / sizeof *buckets, 0};
    const size_t bytes = like->group_count * sizeof *like->groups;
    for (struct hash_link *link = hash_find(&known, like->uid); link; link = hash_find_next(link)) {
        const struct identity *i = &container_of(link, struct known_identity, link)->identity;
        if (i->gid == like->gid && i->group_count == like->group_count &&
            (!bytes || !memcmp(i->groups, like->groups, bytes)))
            return i;
    }
    struct known_identity *added = malloc(sizeof *added + bytes);
    if (!added)
        return NULL;
    added->identity = *like;
    added->identity.groups = bytes ? memcpy(added->groups, like->groups, bytes) : NULL;
    hash_insert(&known, &added->link, like->uid);
    return &added->identity;
}

/* ---- procedures ---- */

#define CODEC(type)                                                                                                    \
    static bool code_##type(ZDR *zdr, void *value)                                                                     \
    {                                                                                                                  \
        return zdr_##type(zdr, value);                                                                                 \
    }
#define PROCEDURE(name, number, arguments, result)                                                                     \
    CODEC(arguments)                                                                                                   \
    CODEC(result)                                                                                                      \
    const struct procedure name = {number, code_##arguments, code_##result, sizeof(result), NULL};
#define DEFINE_PROCEDURE(NAME) PROCEDURE(nfs_##NAME, NFS3_##NAME, NAME##3args, NAME##3res)

NFS_PROCEDURES(DEFINE_PROCEDURE)
PROCEDURE(port_GETPORT, PMAP2_GETPORT, pmap2_mapping, uint32_t)
PROCEDURE(mount_MNT, MOUNT3_MNT, dirpath, mountres3)
PROCEDURE(lock_TEST, NLM4_TEST, NLM4_TESTargs, NLM4_TESTres)
PROCEDURE(lock_LOCK, NLM4_LOCK, NLM4_LOCKargs, NLM4_LOCKres)
PROCEDURE(lock_UNLOCK, NLM4_UNLOCK, NLM4_UNLOCKargs, NLM4_UNLOCKres)
CODEC(READDIR3args)
CODEC(READDIRPLUS3args)
CODEC(void)
CODEC(GETACL3args)
CODEC(GETACL3res)
CODEC(SETACL3args)
CODEC(SETACL3res)

static const struct program acl_program = {NFSACL_PROGRAM, NFSACL_V3, "NFSACL version 3"};
const struct procedure acl_GET = {NFSACL3_GETACL, code_GETACL3args, code_GETACL3res, sizeof(GETACL3res), &acl_program};
const struct procedure acl_SET = {NFSACL3_SETACL, code_SETACL3args, code_SETACL3res, sizeof(SETACL3res), &acl_program};

static bool code_listing_head(ZDR *zdr, void *value)
{
    struct listing_head *head = value;
    return zdr_nfsstat3(zdr, &head->status) && zdr_post_op_attr(zdr, &head->directory) &&
           (head->status != NFS3_OK || zdr_cookieverf3(zdr, head->verifier));
}

const struct procedure any_NULL = {0, code_void, code_void, 0, NULL};
const struct procedure nfs_READDIR = {NFS3_READDIR, code_READDIR3args, code_listing_head, sizeof(struct listing_head),
                                      NULL};
const struct procedure nfs_READDIRPLUS = {NFS3_READDIRPLUS, code_READDIRPLUS3args, code_listing_head,
                                          sizeof(struct listing_head), NULL};

bool message_next_entry(ZDR *zdr, bool is_plus, entryplus3 *e, bool *is_end_out)
{
    bool_t flag;
    memset(e, 0, sizeof *e);
    if (!zdr_bool(zdr, &flag))
        return false;
    if (flag)
        return zdr_fileid3(zdr, &e->fileid) && zdr_filename3(zdr, &e->name) && zdr_cookie3(zdr, &e->cookie) &&
               (!is_plus || (zdr_post_op_attr(zdr, &e->name_attributes) && zdr_post_op_fh3(zdr, &e->name_handle)));
    const bool is_whole = zdr_bool(zdr, &flag);
    *is_end_out = flag;
    return is_whole;
}

/* ---- calls and replies ---- */

static uint32_t encode_credential(const struct call_text *text, char to[CREDENTIAL_BYTES])
{
    const struct identity *who = text->who;
    uint32_t stamp = 0, count = who->group_count < GROUPS_SENT_MAX ? who->group_count : GROUPS_SENT_MAX;
    uint32_t words[3 + GROUPS_SENT_MAX] = {who->uid, who->gid, count};
    for (uint32_t i = 0; i < who->group_count; i++) {
        if (i < count)
            words[3 + i] = who->groups[i];
        else if (who->groups[i] == text->group)
            words[3 + count - 1] = text->group;
    }
    ZDR zdr;
    zdrmem_create(&zdr, to, CREDENTIAL_BYTES, ZDR_ENCODE);
    bool fits = zdr_u_int(&zdr, &stamp) && zdr_string(&zdr, &(char *){machine_name}, sizeof machine_name);
    for (uint32_t i = 0; i < 3 + count; i++)
        fits = fits && zdr_u_int(&zdr, &words[i]);
    ASSERT(fits);
    return zdr_getpos(&zdr);
}

uint32_t message_encode_call(const struct program *program, const struct call_text *text, char to[CALL_BYTES_MAX])
{
    alignas(4) char credential[CREDENTIAL_BYTES];
    if (text->procedure->program)
        program = text->procedure->program;
    struct rpc_msg message = {.direction = CALL,
                              .body.cbody = {.rpcvers = RPC_MSG_VERSION,
                                             .prog = program->number,
                                             .vers = program->version,
                                             .proc = text->procedure->number,
                                             .cred = {AUTH_UNIX, credential, encode_credential(text, credential)},
                                             .verf = {AUTH_NONE, credential, 0}}};
    ZDR zdr;
    zdrmem_create(&zdr, to, CALL_BYTES_MAX, ZDR_ENCODE);
    zdr_setpos(&zdr, XID_OFFSET);
    if (!zdr_callmsg(NULL, &zdr, &message) || !text->procedure->arguments(&zdr, text->arguments))
        return 0;
    const uint32_t bytes = zdr_getpos(&zdr), data_bytes = htonl(text->data_bytes);
    const uint32_t mark = htonl(LAST_FRAGMENT | (bytes - XID_OFFSET + ((text->data_bytes + 3) & ~3u)));
    memcpy(to, &mark, sizeof mark);
    if (text->data_bytes)
        memcpy(to + bytes - sizeof data_bytes, &data_bytes, sizeof data_bytes);
    return bytes;
}

static uint32_t skip_result(ZDR *zdr, void *result, ...)
{
    return TRUE;
}

err_t message_decode_header(ZDR *zdr)
{
    struct rpc_msg message;
    uint32_t xid, direction;
    if (!zdr_u_int(zdr, &xid) || !zdr_u_int(zdr, &direction) || direction != REPLY)
        return E_IO;
    zdr_setpos(zdr, 0);
    memset(&message, 0, sizeof message);
    const struct reply_body *reply = &message.body.rbody;
    message.body.rbody.reply.areply.reply_data.results.proc = skip_result;
    if (!zdr_replymsg(NULL, zdr, &message))
        return E_IO;
    if (reply->stat == MSG_DENIED)
        return reply->reply.rreply.stat == AUTH_ERROR ? E_ACCESS : E_IO;
    switch (reply->reply.areply.stat) {
    case SUCCESS:
        return E_OK;
    case PROG_UNAVAIL:
        return E_AGAIN;
    case PROG_MISMATCH:
    case PROC_UNAVAIL:
        return E_NOT_SUPPORTED;
    default:
        return E_IO;
    }
}

/* The codecs would copy to any pointer that they find in the result. */
err_t message_decode_result(ZDR *zdr, const struct procedure *procedure, void *result_out)
{
    if (procedure->result_bytes)
        memset(result_out, 0, procedure->result_bytes);
    return procedure->result(zdr, result_out) ? E_OK : E_IO;
}

err_t error_of_status(nfsstat3 status)
{
    static const struct {
        nfsstat3 status;
        err_t err;
    } errors[] = {{NFS3_OK, E_OK},
                  {NFS3ERR_PERM, E_NOT_PERMITTED},
                  {NFS3ERR_NOENT, E_NO_ENTRY},
                  {NFS3ERR_NXIO, E_NO_DEVICE},
                  {NFS3ERR_ACCES, E_ACCESS},
                  {NFS3ERR_EXIST, E_EXISTS},
                  {NFS3ERR_XDEV, E_CROSS_DEVICE},
                  {NFS3ERR_NOTDIR, E_NOT_DIRECTORY},
                  {NFS3ERR_ISDIR, E_IS_DIRECTORY},
                  {NFS3ERR_INVAL, E_INVALID},
                  {NFS3ERR_FBIG, E_TOO_BIG},
                  {NFS3ERR_NOSPC, E_FULL},
                  {NFS3ERR_ROFS, E_READ_ONLY},
                  {NFS3ERR_MLINK, E_FULL},
                  {NFS3ERR_NAMETOOLONG, E_TOO_LONG},
                  {NFS3ERR_NOTEMPTY, E_NOT_EMPTY},
                  {NFS3ERR_DQUOT, E_QUOTA},
                  {NFS3ERR_STALE, E_STALE},
                  {NFS3ERR_BADHANDLE, E_STALE},
                  {NFS3ERR_NOTSUPP, E_NOT_SUPPORTED},
                  {NFS3ERR_BADTYPE, E_NOT_SUPPORTED}};
    for (size_t i = 0; i < sizeof errors / sizeof *errors; i++)
        if (errors[i].status == status)
            return errors[i].err;
    return E_IO;
}
