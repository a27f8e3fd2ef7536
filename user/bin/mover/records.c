#include "records.h"

#include <abi/members.h>
#include <abi/net_mounts.h>
#include <abi/paging.h>
#include <base/crc32c.h>
#include <string.h>

/* Of the others, a record holds any number of bytes or of entries. */
static const uint32_t least_bytes[RECORD_KINDS] = {
    [RECORD_MEMBER] = sizeof(struct saved_member),
    [RECORD_PROCESS] = offsetof(struct process_record, usable_features),
    [RECORD_THREAD] = sizeof(struct captured_thread),
    [RECORD_VECTORS] = PAGE_BYTES,
    [RECORD_SIGNAL] = sizeof(struct captured_signal),
    [RECORD_WATCH] = sizeof(struct captured_watch),
    [RECORD_REGION] = sizeof(struct captured_region),
    [RECORD_HANDLE] = sizeof(struct handle_record),
    [RECORD_MEMORY] = sizeof(struct memory_record),
    [RECORD_NOTIFICATION] = sizeof(struct captured_object),
    [RECORD_ENDED] = sizeof(struct captured_object),
    [RECORD_NODE] = offsetof(struct saved_node, path) + 1,
    [RECORD_ENDPOINT] = offsetof(struct endpoint_record, inode),
    [RECORD_PROCESS_HANDLE] = sizeof(struct saved_process_handle),
    [RECORD_FILE] = sizeof(struct saved_file),
    [RECORD_SOCKET] = sizeof(struct saved_socket),
    [RECORD_LAYER] = sizeof(struct saved_layer),
    [RECORD_SET] = sizeof(struct saved_set),
    [RECORD_LOCK] = sizeof(struct saved_lock),
    [RECORD_CONNECTION] = sizeof(struct saved_connection),
    [RECORD_DATA_FILE] = sizeof(struct data_file),
    [RECORD_NET_FILE] = sizeof(struct saved_net_file),
    [RECORD_IDENTITY] = sizeof(struct member_identity),
    [RECORD_ALLOCATION] = sizeof(uint32_t),
    [RECORD_TERMINAL] = sizeof(struct saved_terminal),
};

static bool is_server(uint32_t server)
{
    return server < SERVERS || server - TO_FIRST_MOUNT < NET_MOUNTS_MAX;
}

static bool has_valid_fields(const struct record *r)
{
    const void *fields = r + 1;
    switch (r->kind) {
    case RECORD_NODE:
        return memchr(((const struct saved_node *)fields)->path, 0, r->bytes - offsetof(struct saved_node, path));
    case RECORD_FILE:
        return memchr(((const struct saved_file *)fields)->path, 0, SAVED_PATH_BYTES);
    case RECORD_DATA_FILE:
        return memchr(((const struct data_file *)fields)->path, 0, DATA_PATH_BYTES);
    case RECORD_NET_FILE:
        return memchr(((const struct saved_net_file *)fields)->path, 0, SAVED_PATH_BYTES);
    case RECORD_ENDPOINT:
        return is_server(((const struct endpoint_record *)fields)->server);
    default:
        return true;
    }
}

struct record *image_record_at(uint8_t *bytes, size_t count, size_t *at)
{
    struct record *r = (struct record *)(bytes + *at);
    if (count - *at < sizeof *r || count - *at < record_size(r->bytes) || !r->kind || r->kind >= RECORD_KINDS ||
        r->bytes < least_bytes[r->kind] || !has_valid_fields(r))
        return NULL;
    *at += record_size(r->bytes);
    return r;
}

const struct journal_record *journal_record_at(const uint8_t *bytes, size_t count, size_t *at)
{
    const struct journal_record *r = (const void *)(bytes + *at);
    if (count - *at < sizeof *r || count - *at - sizeof *r < r->text_bytes || r->text_bytes % 8)
        return NULL;
    const size_t length = sizeof *r + r->text_bytes;
    const bool has_text = r->kind == JOURNAL_CREATED || r->kind == JOURNAL_INVALID || r->kind == JOURNAL_NOT_CREATED;
    if (r->version != JOURNAL_VERSION || !r->kind || r->kind > JOURNAL_BEGUN ||
        r->checksum != crc32c(0, &r->version, length - sizeof r->checksum) ||
        (has_text && !memchr(r + 1, 0, r->text_bytes)))
        return NULL;
    *at += length;
    return r;
}
