/* The access server's surroundings. client.c sends requests to the server's real code, node.c starts its workers and
 * commands as host processes, cluster.c keeps the keys, and services.c stands for the control library and for leases.
 * Nearly every call to them is a step of <test/faults.h>. */
#pragma once

#include "http/http.h"

#include <test/check.h>
#include <test/fake_kernel.h>
#include <test/faults.h>
#include <yyjson.h>

/* Whom a cluster handle stands for, besides the ids of accounts. */
enum { ADMIN_CLUSTER = 1, USER_CLUSTER };

#define ADMIN_TOKEN "configured"
/* Text that breaks careless quoting, the same in a URL, and what a JSON parser must get for it. */
#define AWKWARD        "\"\\\n\r\t\x01</%s>\xc3\xa9\xff"
#define AWKWARD_URL    "%22%5C%0A%0D%09%01%3C/%25s%3E%C3%A9%FF"
#define AWKWARD_PARSED "\"\\\n\r\t\x01</%s>\xc3\xa9\xef\xbf\xbd"

struct key {
    char name[SHOAL_KEY_MAX + 1], value[SHOAL_VALUE_MAX];
    uint32_t bytes;
    uint64_t revision; /* 0: the slot is unused */
};

/* In memory that the workers share. */
struct world {
    uint64_t request_gap_ns, memory_bytes;
    bool no_quorum, copy_is_behind; /* the node's own copy then has no keys */
    struct key keys[64];
    uint32_t level;
    uint32_t peer;           /* of each connection */
    unsigned lock_wait_s;    /* each attempt to take a held flock lasts a second */
    bool loses_file_answers; /* renameat2, chmod and unlink take effect, and then fail with EIO */
    const char *absent_home; /* the one path in ACCOUNT_HOMES that does not exist */
    time_t date_s;
    void (*before_commit)(void); /* called once, before the next transaction */
    uint64_t revision;
    uint64_t fence;  /* with which every lock is held */
    uint32_t caller; /* the identity of the last call to services.c */
    char call[600];  /* its name and arguments */
    char event[400]; /* the last admin action that was recorded */
    struct {
        uint32_t cluster; /* its identity */
        handle_t supervisor;
        uint32_t system_rights;
        bool as_user;
    } spawned; /* the last process */
};
extern struct world *world;

/* ---- node.c ---- */

uint32_t identity_of(handle_t cluster); /* 0 for HANDLE_NONE */
/* An empty cluster, with ADMIN_TOKEN in the node's configuration. */
void world_reset(void);

/* ---- client.c ---- */

struct response {
    int status;     /* 0: it was cut off */
    bool was_reset; /* how the connection ended */
    char head[2048], body[1 << 20];
    size_t body_bytes;
    yyjson_val *json; /* if its type is JSON; an array for JSON lines */
};
/* Of the last request. */
extern struct response response;
extern bool request_met_fault;        /* the request also disarms it */
extern struct ticket *request_ticket; /* of the connection that the next requests use; NULL: it is not counted */

/* `line` is "METHOD URL". Checks that JSON is valid and that nothing stays open. Returns the status. */
int request(const char *token, const char *line, const char *body);
/* `headers` are further lines, with "\r\n" between them. With a Transfer-Encoding, `body` is sent as it is. */
int request_with(const char *token, const char *line, const char *headers, const char *body);
/* Sends `text` on one connection, `piece_bytes` at a time, and returns all that the server answers. */
const char *converse(const char *text, size_t piece_bytes);
/* Called once, before the server gets the last part of a request. */
extern void (*before_last_part)(void);
/* A header of the response, until the next call. */
const char *header(const char *name);
/* A string of the response's object. */
const char *field(const char *name);
const char *field_of(yyjson_val *object, const char *name);
void token_add(const char *name, const char *role, char token_out[DIGEST_TEXT_BYTES]);
