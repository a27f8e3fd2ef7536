/* Replies of an NFS server, through libnfs's patched decoders: whatever they accept lies inside the reply.
 * The first byte chooses the procedure, and whether the reply has its header. */
#include <stdlib.h>

#include "client/messages.h"
#include "fuzz.h"

#define ADDRESS_OF(NAME) &nfs_##NAME,

static const struct procedure *const procedures[] = {NFS_PROCEDURES(ADDRESS_OF) & nfs_READDIR, &nfs_READDIRPLUS,
                                                     &mount_MNT, &lock_TEST, &lock_LOCK};

static void check_inside(const ZDR *zdr, const char *at, uint32_t bytes, uint32_t most)
{
    MUST(bytes <= most && (!bytes || (at >= zdr->buf && bytes <= zdr->buf + zdr->size - at)));
}

static void check_result(ZDR *zdr, const struct procedure *procedure, const void *result)
{
    const READ3resok *read = &((const READ3res *)result)->READ3res_u.resok;
    const LOOKUP3resok *found = &((const LOOKUP3res *)result)->LOOKUP3res_u.resok;
    entryplus3 e;
    if (procedure == &nfs_READ)
        check_inside(zdr, read->data.data_val, read->data.data_len, UINT32_MAX);
    if (procedure == &nfs_LOOKUP)
        check_inside(zdr, found->object.data.data_val, found->object.data.data_len, NFS3_FHSIZE);
    while ((procedure == &nfs_READDIR || procedure == &nfs_READDIRPLUS) &&
           message_next_entry(zdr, procedure == &nfs_READDIRPLUS, &e, &(bool){false}) && e.name)
        MUST(strlen(e.name) < (size_t)zdr->size);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    enum { COUNT = sizeof procedures / sizeof *procedures };
    if (bytes < 2)
        return 0;
    ZDR zdr;
    char *reply = memcpy(malloc(bytes - 1), data + 1, bytes - 1);
    const struct procedure *procedure = procedures[data[0] % COUNT];
    void *result = malloc(procedure->result_bytes);
    zdrmem_create(&zdr, reply, (uint32_t)bytes - 1, ZDR_DECODE);
    if ((data[0] < 128 || !message_decode_header(&zdr)) && !message_decode_result(&zdr, procedure, result) &&
        !*(const uint32_t *)result)
        check_result(&zdr, procedure, result);
    MUST(zdr.pos >= 0 && zdr.pos <= zdr.size + 3);
    zdr_destroy(&zdr);
    free(result);
    free(reply);
    return 0;
}
