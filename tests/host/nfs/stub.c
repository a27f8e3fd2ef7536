/* A server for rpcbind, MOUNT, NFS and NLM, with the faults of struct stub. It has no cache of replies. */
#include <arpa/inet.h>
#include <base/compare.h>
#include <sys/socket.h>
#include <unistd.h>

#include "world.h"

#define WRITE_BYTES (32u << 10)

struct stub stub;
static uint32_t user; /* of the present call */

static void touch(struct stub_file *f)
{
    static uint32_t time;
    f->attributes.mtime = f->attributes.ctime = (nfstime3){++time, 0};
}

struct stub_file *stub_find(const char *name)
{
    for (struct stub_file *f = stub.files; f < stub.files + FILES; f++)
        if (!strcmp(f->name, name))
            return f;
    return NULL;
}

static void make_durable(struct stub_file *f)
{
    memcpy(f->durable, f->bytes, f->durable_size = f->attributes.size);
}

static void resize(struct stub_file *f, uint64_t size)
{
    CHECK(size <= FILE_BYTES);
    if (size > f->attributes.size)
        memset(f->bytes + f->attributes.size, 0, size - f->attributes.size);
    f->attributes.size = size;
}

struct stub_file *stub_put(const char *name, const char *text, uint32_t mode)
{
    static uint64_t last_id;
    struct stub_file *f = stub_find(name);
    if (!f) {
        CHECK((f = stub_find("")));
        snprintf(f->name, sizeof f->name, "%s", name);
        f->attributes = (fattr3){.type = NF3REG, .nlink = 1, .uid = 1001, .gid = 100, .fileid = ++last_id};
        touch(stub.files);
    }
    f->attributes.mode = mode;
    memcpy(f->bytes, text, f->attributes.size = strlen(text));
    make_durable(f);
    touch(f);
    return f;
}

void stub_start(void)
{
    for (struct stub_file *f = stub.files; f < stub.files + FILES; f++)
        *f = (struct stub_file){.bytes = malloc(FILE_BYTES), .durable = malloc(FILE_BYTES)};
    stub_put("/", "", 0777)->attributes.type = NF3DIR;
}

void stub_restart(void)
{
    stub.boots++;
    stub.lock_count = 0;
    for (struct stub_file *f = stub.files; f < stub.files + FILES; f++)
        memcpy(f->bytes, f->durable, f->attributes.size = f->durable_size);
}

/* ---- NFS ---- */

static nfs_fh3 handle_for(struct stub_file *f)
{
    return (nfs_fh3){{sizeof f->attributes.fileid, (char *)&f->attributes.fileid}};
}

static struct stub_file *file_for(const nfs_fh3 *handle)
{
    for (struct stub_file *f = stub.files; f < stub.files + FILES; f++)
        if (f->name[0] && handle->data.data_len == 8 && !memcmp(handle->data.data_val, &f->attributes.fileid, 8))
            return f;
    return NULL;
}

static post_op_attr after(const struct stub_file *f)
{
    return (post_op_attr){!stub.hides_attributes, {f->attributes}};
}

static wcc_data change(struct stub_file *f, fattr3 before)
{
    touch(f);
    return (wcc_data){{TRUE, {{before.size, before.mtime, before.ctime}}}, after(f)};
}

static uint32_t transfer(uint32_t asked)
{
    return stub.transfer_max ? (uint32_t)smaller(asked, 1 + below(stub.transfer_max)) : asked;
}

static uint32_t access_to(const struct stub_file *f)
{
    const uint32_t mode = f->attributes.mode >> (user == f->attributes.uid ? 6 : 0);
    return (mode & 4 ? ACCESS3_READ : 0) | (mode & 2 ? ACCESS3_MODIFY | ACCESS3_EXTEND : 0) |
           (mode & 1 ? ACCESS3_LOOKUP | ACCESS3_EXECUTE : 0);
}

#define SERVE(NAME) static nfsstat3 serve_##NAME(struct stub_file *f, NAME##3args * in, NAME##3resok * out)

SERVE(GETATTR)
{
    out->obj_attributes = f->attributes;
    return NFS3_OK;
}

SERVE(FSINFO)
{
    out->rtmax = out->wtmax = WRITE_BYTES;
    out->maxfilesize = FILE_BYTES;
    return NFS3_OK;
}

SERVE(SETATTR)
{
    const fattr3 before = f->attributes;
    if (in->new_attributes.mode.set_it)
        f->attributes.mode = in->new_attributes.mode.set_mode3_u.mode;
    if (in->new_attributes.size.set_it)
        resize(f, in->new_attributes.size.set_size3_u.size);
    make_durable(f);
    out->obj_wcc = change(f, before);
    return NFS3_OK;
}

SERVE(LOOKUP)
{
    struct stub_file *found = stub_find(in->what.name);
    if (!(access_to(f) & ACCESS3_LOOKUP))
        return NFS3ERR_ACCES;
    if (found)
        *out = (LOOKUP3resok){handle_for(found), after(found), after(f)};
    return found ? NFS3_OK : NFS3ERR_NOENT;
}

SERVE(ACCESS)
{
    *out = (ACCESS3resok){after(f), in->access & access_to(f)};
    return NFS3_OK;
}

SERVE(READ)
{
    const uint64_t offset = smaller(in->offset, f->attributes.size);
    const uint32_t count = (uint32_t)smaller(transfer(in->count), f->attributes.size - offset);
    *out = (READ3resok){after(f), count, offset + count == f->attributes.size, {count, f->bytes + offset}};
    return NFS3_OK;
}

SERVE(WRITE)
{
    const fattr3 before = f->attributes;
    const uint32_t count = transfer(in->count);
    CHECK(in->count == in->data.data_len && in->count <= WRITE_BYTES);
    if (in->offset + count > FILE_BYTES)
        return NFS3ERR_FBIG;
    resize(f, larger(before.size, in->offset + count));
    memcpy(f->bytes + in->offset, in->data.data_val, count);
    if (in->stable == FILE_SYNC) {
        memset(f->durable + f->durable_size, 0, larger(f->durable_size, in->offset) - f->durable_size);
        memcpy(f->durable + in->offset, in->data.data_val, count);
        f->durable_size = larger(f->durable_size, in->offset + count);
    }
    *out = (WRITE3resok){change(f, before), count, in->stable, {0}};
    out->file_wcc.before.attributes_follow = stub.tells_before;
    memcpy(out->verf, &stub.boots, sizeof out->verf);
    return NFS3_OK;
}

SERVE(COMMIT)
{
    make_durable(f);
    out->file_wcc =
        (wcc_data){{stub.tells_before, {{f->attributes.size, f->attributes.mtime, f->attributes.ctime}}}, after(f)};
    memcpy(out->verf, &stub.boots, sizeof out->verf);
    return NFS3_OK;
}

SERVE(CREATE)
{
    const fattr3 before = f->attributes;
    const bool is_exclusive = in->how.mode == EXCLUSIVE;
    struct stub_file *made = stub_find(in->where.name);
    if (made && !(is_exclusive && !memcmp(made->verifier, in->how.createhow3_u.verf, sizeof made->verifier)))
        return NFS3ERR_EXIST;
    made = stub_put(in->where.name, "", is_exclusive ? 0 : in->how.createhow3_u.g_obj_attributes.mode.set_mode3_u.mode);
    memcpy(made->verifier, in->how.createhow3_u.verf, sizeof made->verifier);
    *out = (CREATE3resok){{TRUE, {handle_for(made)}}, after(made), change(f, before)};
    return NFS3_OK;
}

SERVE(REMOVE)
{
    struct stub_file *found = stub_find(in->object.name);
    if (!found)
        return NFS3ERR_NOENT;
    found->name[0] = 0;
    out->dir_wcc = change(f, f->attributes);
    return NFS3_OK;
}

SERVE(RENAME)
{
    struct stub_file *found = stub_find(in->from.name), *replaced = stub_find(in->to.name);
    if (!found)
        return NFS3ERR_NOENT;
    if (replaced)
        replaced->name[0] = 0;
    snprintf(found->name, sizeof found->name, "%s", in->to.name);
    out->fromdir_wcc = out->todir_wcc = change(f, f->attributes);
    return NFS3_OK;
}

/* Two entries at a time. */
SERVE(READDIRPLUS)
{
    static entryplus3 entries[2];
    entryplus3 **link = &out->reply.entries, *e = entries;
    uint64_t at = smaller(in->cookie, FILES) + 1;
    for (; at < FILES && e < entries + 2; at++) {
        struct stub_file *listed = &stub.files[at];
        if (!listed->name[0])
            continue;
        *e = (entryplus3){listed->attributes.fileid,    listed->name, at, after(listed),
                          {TRUE, {handle_for(listed)}}, NULL};
        *link = e;
        link = &e++->nextentry;
    }
    out->reply.eof = at >= FILES;
    return NFS3_OK;
}

static void serve_nfs(uint32_t procedure, ZDR *in, ZDR *out)
{
    const nfsstat3 error = procedure == stub.procedure ? stub.error : NFS3_OK;
    if (error)
        stub.error = NFS3_OK;
    stub.calls[procedure]++;
#define CASE(NAME)                                                                                                     \
    case NFS3_##NAME: {                                                                                                \
        NAME##3args arguments;                                                                                         \
        NAME##3res result;                                                                                             \
        memset(&arguments, 0, sizeof arguments);                                                                       \
        memset(&result, 0, sizeof result);                                                                             \
        CHECK(zdr_##NAME##3args(in, &arguments));                                                                      \
        struct stub_file *f = file_for((nfs_fh3 *)&arguments);                                                         \
        result.status = f ? error : NFS3ERR_STALE;                                                                     \
        if (!result.status)                                                                                            \
            result.status = serve_##NAME(f, &arguments, &(result.NAME##3res_u).resok);                                 \
        CHECK(zdr_##NAME##3res(out, &result));                                                                         \
        return;                                                                                                        \
    }
    switch (procedure) {
        CASE(GETATTR);
        CASE(FSINFO);
        CASE(SETATTR);
        CASE(LOOKUP);
        CASE(ACCESS);
        CASE(READ);
        CASE(WRITE);
        CASE(COMMIT);
        CASE(CREATE);
        CASE(REMOVE);
        CASE(RENAME);
        CASE(READDIRPLUS);
    default:
        CHECK(zdr_nfsstat3(out, &(nfsstat3){NFS3ERR_NOTSUPP}));
    }
}

/* ---- NLM, as Linux 6.1 serves it ---- */

#define LOCKD_PID 143u

static struct vfs_lock lock_of(const nlm4_lock *lock, uint32_t type)
{
    const uint64_t last = lock->l_len ? lock->l_offset + lock->l_len - 1 : UINT64_MAX;
    return (struct vfs_lock){.owner = lock->svid, .first = lock->l_offset, .last = last, .type = type};
}

static const struct vfs_lock *conflict(struct vfs_lock wanted)
{
    for (const struct vfs_lock *l = stub.locks; l < stub.locks + stub.lock_count; l++)
        if (vfs_lock_excludes(l, &wanted))
            return l;
    return NULL;
}

void stub_set_lock(uint32_t id, struct vfs_lock wanted)
{
    struct vfs_lock kept[LOCKS + 2];
    uint32_t count = 0;
    wanted.owner = id;
    for (const struct vfs_lock *l = stub.locks; l < stub.locks + stub.lock_count; l++)
        count += vfs_lock_carve(l, &wanted, kept + count);
    if (wanted.type != FILE_UNLOCKED)
        kept[count++] = wanted;
    CHECK(count <= LOCKS);
    memcpy(stub.locks, kept, count * sizeof *kept);
    stub.lock_count = count;
}

uint32_t stub_lock_at(uint32_t id, uint64_t offset)
{
    for (const struct vfs_lock *l = stub.locks; l < stub.locks + stub.lock_count; l++)
        if (l->owner == id && l->first <= offset && offset <= l->last)
            return l->type;
    return FILE_UNLOCKED;
}

static nlmstat4 serve_LOCK(ZDR *in)
{
    NLM4_LOCKargs arguments = {0};
    CHECK(zdr_NLM4_LOCKargs(in, &arguments));
    const struct vfs_lock wanted =
        lock_of(&arguments.lock, arguments.exclusive ? FILE_LOCK_EXCLUSIVE : FILE_LOCK_SHARED);
    if (stub.is_in_grace != (bool)arguments.reclaim)
        return NLM4_DENIED_GRACE_PERIOD;
    if (arguments.exclusive && stub.is_read_only)
        return NLM4_FAILED;
    if (conflict(wanted))
        return NLM4_DENIED;
    stub_set_lock(arguments.lock.svid, wanted);
    return NLM4_GRANTED;
}

static nlmstat4 serve_UNLOCK(ZDR *in)
{
    NLM4_UNLOCKargs arguments = {0};
    CHECK(zdr_NLM4_UNLOCKargs(in, &arguments));
    if (stub.is_in_grace)
        return NLM4_DENIED_GRACE_PERIOD;
    stub_set_lock(arguments.lock.svid, lock_of(&arguments.lock, FILE_UNLOCKED));
    return NLM4_GRANTED;
}

/* Linux takes each TEST for that of a shared lock, and names itself as the holder. */
static nlmstat4 serve_TEST(ZDR *in, nlm4_holder *holder_out)
{
    NLM4_TESTargs arguments = {0};
    CHECK(zdr_NLM4_TESTargs(in, &arguments));
    if (stub.is_in_grace)
        return NLM4_DENIED_GRACE_PERIOD;
    const bool is_exclusive = arguments.exclusive && stub.names_holders;
    const struct vfs_lock *l =
        conflict(lock_of(&arguments.lock, is_exclusive ? FILE_LOCK_EXCLUSIVE : FILE_LOCK_SHARED));
    if (!l)
        return NLM4_GRANTED;
    *holder_out = (nlm4_holder){l->type == FILE_LOCK_EXCLUSIVE, stub.names_holders ? (uint32_t)l->owner : LOCKD_PID, "",
                                l->first, l->last - l->first + 1};
    return NLM4_DENIED;
}

static void serve_locks(uint32_t procedure, ZDR *in, ZDR *out)
{
    NLM4_TESTres result = {.cookie.data = {0, ""}};
    stub.lock_calls++;
    if (procedure == NLM4_TEST) {
        result.reply.status = serve_TEST(in, &result.reply.nlm4_testreply_u.lock.holder);
        CHECK(zdr_NLM4_TESTres(out, &result));
    } else if (procedure) {
        const nlmstat4 status = procedure == NLM4_LOCK ? serve_LOCK(in) : serve_UNLOCK(in);
        CHECK(zdr_NLM4_LOCKres(out, &(NLM4_LOCKres){result.cookie, status}));
    }
}

/* ---- calls ---- */

static void take_credential(const struct opaque_auth *credential)
{
    ZDR zdr;
    uint32_t stamp, gid, count;
    zdrmem_create(&zdr, credential->oa_base, credential->oa_length, ZDR_DECODE);
    CHECK(zdr_u_int(&zdr, &stamp) && zdr_string(&zdr, &(char *){NULL}, 255) && zdr_u_int(&zdr, &user) &&
          zdr_u_int(&zdr, &gid) && zdr_u_int(&zdr, &count) && count <= 16);
    for (uint32_t i = 0; i < count; i++)
        CHECK(zdr_u_int(&zdr, &stub.groups[i]));
    zdr_destroy(&zdr);
}

static void serve_other(uint32_t program, ZDR *in, ZDR *out)
{
    pmap2_mapping wanted;
    if (program == PMAP_PROGRAM) {
        CHECK(zdr_pmap2_mapping(in, &wanted));
        const uint32_t port = wanted.prog == NLM_PROGRAM ? LOCK_PORT : 2049;
        CHECK(zdr_u_int(out, &(uint32_t){wanted.prog == NLM_PROGRAM && stub.has_no_locks ? 0 : port}));
        return;
    }
    mountres3 result = {stub.has_no_export ? MNT3ERR_ACCES : MNT3_OK,
                        {{{8, (char *)&stub.files->attributes.fileid}, {1, &(int){AUTH_UNIX}}}}};
    CHECK(zdr_mountres3(out, &result));
}

static bool restarts_at(bool *fault, const struct rpc_msg *call)
{
    if (!*fault || call->body.cbody.prog != NFS_PROGRAM || call->body.cbody.proc != stub.procedure)
        return false;
    *fault = false;
    stub.xid = call->xid;
    stub_restart();
    return true;
}

/* Returns the length of the reply, or 0 if the server has restarted. */
static uint32_t serve(char *record, uint32_t bytes, uint32_t reply[2 * WRITE_BYTES / 4])
{
    struct rpc_msg call = {0};
    ZDR in, out;
    zdrmem_create(&in, record, bytes, ZDR_DECODE);
    zdrmem_create(&out, (char *)reply, 2 * WRITE_BYTES, ZDR_ENCODE);
    CHECK(zdr_callmsg(NULL, &in, &call));
    const struct call_body *body = &call.body.cbody;
    take_credential(&body->cred);
    if (call.xid == stub.xid)
        stub.repeated_xids++;
    if (restarts_at(&stub.restarts_before, &call))
        return 0;
    uint32_t head[] = {0, call.xid, REPLY, MSG_ACCEPTED, AUTH_NONE, 0, SUCCESS};
    if (body->prog == NFSACL_PROGRAM)
        head[6] = PROG_UNAVAIL;
    for (size_t i = 0; i < sizeof head / sizeof *head; i++)
        CHECK(zdr_u_int(&out, &head[i]));
    if (body->prog == NFS_PROGRAM)
        serve_nfs(body->proc, &in, &out);
    else if (body->prog == NLM_PROGRAM)
        serve_locks(body->proc, &in, &out);
    else if (body->prog != NFSACL_PROGRAM)
        serve_other(body->prog, &in, &out);
    zdr_destroy(&in);
    uint32_t words = zdr_getpos(&out) / 4;
    if (stub.damage_rate && !below(stub.damage_rate)) {
        static const uint32_t wrong[] = {0, 1, 2, 3, 65, 70, 4097, 0x7fffffff, 0xfffffff0, 0xffffffff};
        reply[2 + below((uint32_t)smaller(words - 2, 70))] = htonl(wrong[below(sizeof wrong / sizeof *wrong)]);
        if (!below(8))
            words = 3 + below(words - 2);
    }
    reply[0] = htonl(LAST_FRAGMENT | (4 * words - 4));
    return restarts_at(&stub.restarts_before_reply, &call) ? 0 : 4 * words;
}

struct connection {
    int socket;
    uint64_t boots;
    uint32_t reply[2 * WRITE_BYTES / 4];
};

static void connection_thread(void *argument)
{
    struct connection *c = argument;
    uint32_t bytes;
    for (char *record = record_receive(c->socket, &bytes); record; record = record_receive(c->socket, &bytes)) {
        client_enter();
        AWAIT(!stub.is_down);
        const uint32_t lock_calls = stub.lock_calls;
        bytes = c->boots == stub.boots ? serve(record, bytes, c->reply) : 0;
        const bool is_dropped = stub.drops_lock_replies && stub.lock_calls != lock_calls;
        client_leave();
        free(record);
        if (is_dropped)
            continue;
        if (!bytes || !record_send(c->socket, (char *)c->reply, bytes, NULL, 0, 0, &(uint32_t){0}))
            break;
    }
    close(c->socket);
    free(c);
}

int stub_connect(void)
{
    int ends[2];
    struct connection *c = malloc(sizeof *c);
    CHECK(!socketpair(AF_UNIX, SOCK_STREAM, 0, ends));
    c->socket = ends[1];
    c->boots = stub.boots;
    stub.connections++;
    CHECK(host_start_thread(connection_thread, c));
    return ends[0];
}
