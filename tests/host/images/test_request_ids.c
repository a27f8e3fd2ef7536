/* How a server takes a process's ids off a request (abi/file_ids.h). */
#include <idl/file.h>
#include <idl/file_codec.h>
#include <idl/names_codec.h>
#include <string.h>
#include <test/check.h>
#include <vfs/serve.h>

enum { USER = 700 };

static struct request request;
static const struct file_ids *seen;
static uint32_t calls;

/* Like a generated dispatcher, it knows only plain ops. */
static err_t dispatch(const void *handlers, struct request *r)
{
    static const struct file_attributes file = {.kind = FILE_REGULAR, .mode = 0400, .user = USER};
    struct names_unlink_in in;
    switch (TAG_OP(r->in.tag)) {
    case NAMES_OP_UNLINK:
        calls++;
        CHECK_EQUAL(names_unlink_in_decode(&r->in, &in), E_OK);
        CHECK(strcmp(in.path, "/tmp/name") == 0);
        seen = vfs_ids_of(r);
        return E_OK;
    case NAMES_OP_RESERVE:
        return E_OK;
    case FILE_OP_ATTRIBUTES:
        return file_attributes_out_encode(&(struct file_attributes_out){(const void *)&file, sizeof file}, &r->answer);
    default:
        return E_BAD_SYSCALL;
    }
}

static const struct service paths = {NAMES_SERVICE, dispatch, NULL}, files = {FILE_SERVICE, dispatch, NULL};

static void begin_unlink(void)
{
    static uint8_t answer[IPC_BYTES_MAX];
    request = (struct request){.in.bytes = request.bytes, .answer.bytes = answer};
    CHECK_EQUAL(names_unlink_in_encode(&(struct names_unlink_in){.path = "/tmp/name", .path_length = 9}, &request.in),
                E_OK);
}

/* Returns where the offset of the ids is. They have room for one group. */
static uint64_t *attach(uint32_t flags, uint32_t group_count)
{
    const uint64_t offset = TAG_BYTES(request.in.tag);
    struct file_ids *ids = (void *)(request.bytes + offset);
    uint64_t *end = (void *)(ids + 1);
    *ids = (struct file_ids){.flags = flags, .user = USER, .group_count = group_count};
    ids->groups[0] = 9;
    *end = offset;
    request.in.tag += TAG(FILE_IDS_OP, 0, 0, sizeof *ids + sizeof *end);
    return end;
}

static void test_a_handler_sees_the_plain_request_and_its_ids(void)
{
    begin_unlink();
    attach(0, 1);
    CHECK_EQUAL(vfs_dispatch(&paths, &request), E_OK);
    CHECK(seen && seen->user == USER && seen->group_count == 1 && seen->groups[0] == 9);
    begin_unlink();
    CHECK_EQUAL(vfs_dispatch(&paths, &request), E_OK);
    CHECK(!seen);
}

static void test_an_op_of_the_job_server_takes_no_ids(void)
{
    request.in.tag = TAG(NAMES_OP_RESERVE, 0, 0, 0);
    attach(0, 0);
    CHECK_EQUAL(vfs_dispatch(&paths, &request), E_BAD_SYSCALL);
}

static void test_malformed_ids_reach_no_handler(void)
{
    static const uint64_t shifts[] = {4, 8, IPC_BYTES_MAX, -8ull, 1ull << 32};
    calls = 0;
    for (size_t i = 0; i < sizeof shifts / sizeof *shifts; i++) {
        begin_unlink();
        *attach(0, 1) += shifts[i];
        CHECK_EQUAL(vfs_dispatch(&paths, &request), E_BAD_MESSAGE);
    }
    for (uint32_t groups = 2; groups; groups <<= 1) {
        begin_unlink();
        attach(0, groups);
        CHECK_EQUAL(vfs_dispatch(&paths, &request), E_BAD_MESSAGE);
    }
    begin_unlink();
    request.in.tag |= FILE_IDS_OP;
    CHECK_EQUAL(vfs_dispatch(&paths, &request), E_BAD_MESSAGE);
    CHECK_EQUAL(calls, 0);
}

static void test_an_open_file_is_checked_by_its_attributes(void)
{
    request.in.tag = TAG(FILE_OP_ATTRIBUTES, 0, 0, 0);
    attach(FILE_IDS_WANT_READ, 0);
    CHECK_EQUAL(vfs_dispatch(&files, &request), E_OK);
    request.in.tag = TAG(FILE_OP_ATTRIBUTES, 0, 0, 0);
    attach(FILE_IDS_WANT_WRITE, 0);
    CHECK_EQUAL(vfs_dispatch(&files, &request), E_ACCESS);
}

int main(void)
{
    RUN(test_a_handler_sees_the_plain_request_and_its_ids);
    RUN(test_an_op_of_the_job_server_takes_no_ids);
    RUN(test_malformed_ids_reach_no_handler);
    RUN(test_an_open_file_is_checked_by_its_attributes);
    return 0;
}
