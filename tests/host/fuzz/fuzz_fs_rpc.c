/* Requests to a store of /data. Whatever they hold, the store answers, and has the same records after a new mount. */
#include "fuzz.h"
#include "server/core/core.h"
#include "store/drives.h"
#include "store/store.h"
#include "store/upkeep.h"

static void serve(struct store *s, struct input *in)
{
    size_t bytes;
    struct envelope request = {.header = {.op = input_byte(in) % (RPC_SCAN_CHUNKS + 1), .object = input_byte(in) % 16}};
    struct buffer *reply = NULL;
    size_t padding = input_byte(in);
    uint8_t *body = input_piece(in, &bytes);
    padding = padding < 128 ? 0 : smaller((padding - 128) * 520, BODY_BYTES_MAX - smaller(bytes, BODY_BYTES_MAX));
    request.body = buffer_new(bytes + padding);
    memset((uint8_t *)memcpy(request.body->data, body, bytes) + bytes, 0x5a, padding);
    (request.header.op < RPC_PUT ? acceptor_serve : chunks_serve)(s, &request, &reply);
    MUST(!s->failed);
    buffer_drop(reply);
    buffer_drop(request.body);
    free(body);
}

static uint64_t digest_of_registers(struct store *s)
{
    uint64_t digest = 0;
    for (uint64_t id = 1; id < 16; id++) {
        struct listed found;
        struct buffer *record = NULL;
        err_t err = s->format->get(s, TABLE_REGISTERS, id, &found, &record);
        MUST(!err || err == E_NOT_FOUND);
        digest = checksum(buffer_slice(record), digest);
        buffer_drop(record);
    }
    return digest;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    static struct fs fs;
    struct input in = {data, bytes};
    if (!fs.drive_count) {
        fs_create(&fs);
        fs.mender->mends = true;
        drive_add(&fs);
    }
    struct store s = {.fs = &fs, .drive = fs.drives};
    MUST(store_erase(&s) == E_OK);
    while (in.left) {
        serve(&s, &in);
        if (input_byte(&in) % 2)
            store_sync(&s);
    }
    store_sync(&s);
    uint64_t digest = digest_of_registers(&s);
    store_close(&s);
    MUST(store_mount(&s) == E_OK && !s.state.doubt_count && digest_of_registers(&s) == digest);
    store_close(&s);
    array_free(&s.bad_chunks);
    array_free(&fs.mender->noted);
    return 0;
}
