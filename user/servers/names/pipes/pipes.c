/* Pipes: who waits for whom. Readers of an empty pipe and writers to a full one keep their Replies here, in order. */
#include "buffers.h"
#include "events/events.h"
#include "files/files.h"
#include "memory/memory.h"
#include "private.h"
#include "table.h"

#include <abi/directory.h>
#include <abi/socket.h>
#include <abi/watch_flags.h>
#include <base/assert.h>
#include <os/log.h>
#include <os/memory.h>
#include <os/pipe_ring.h>
#include <os/shares.h>
#include <os/syscall.h>
#include <string.h>

#define PIPES_RATIONED 256u /* and as many waiters */

struct pipe_state *pipe_states;
static struct pipe_buffers *buffers;
static struct waiter *waiters;
static struct table pipe_table, waiter_table;

static uint32_t capacity_pages(const struct pipe_state *p)
{
    return pipe_capacity(&p->pipe) / PAGE_BYTES;
}

static bool may_resize(const struct pipe_state *p, uint32_t pages)
{
    const bool is_granted = buffers_grant(buffers, p->user, capacity_pages(p), pages);
    if (!is_granted)
        os_share_refused(holder_user(p->user), "buffers of pipes");
    return is_granted;
}

struct pipe_state *pipe_of(const struct open_file *file)
{
    ASSERT(file->kind == OPEN_PIPE);
    rings_recall(&pipe_states[file->index]);
    return &pipe_states[file->index];
}

static bool pipe_is_used(uint32_t index)
{
    return pipe_states[index].readers || pipe_states[index].writers;
}

static bool waiter_is_used(uint32_t index)
{
    return waiters[index].op != WAITER_NONE;
}

void pipes_init(void)
{
    pipe_states = table_init(&pipe_table, "pipes", sizeof *pipe_states, names.pipes_max, PIPES_RATIONED, pipe_is_used);
    waiters = table_init(&waiter_table, "waits for pipes", sizeof *waiters, names.waiters_max, PIPES_RATIONED,
                         waiter_is_used);
    if (os_pages(sizeof *buffers, (void **)&buffers))
        os_panic("names: no memory for a table");
    buffers_init(buffers, page_pool.limit);
    ring_server_start(&rings_ops);
}

uint32_t pipes_node(const struct open_file *file)
{
    return pipe_states[file->index].node;
}

uint64_t pipes_inode(const struct open_file *file)
{
    return pipe_states[file->index].inode;
}

void pipes_set_inode(const struct open_file *file, uint64_t inode)
{
    pipe_states[file->index].inode = inode;
}

uint32_t pipes_filled(const struct open_file *file)
{
    return pipe_filled(&pipe_of(file)->pipe);
}

struct watch_source *pipes_watchers(const struct open_file *file)
{
    return &pipe_states[file->index].watchers;
}

static err_t open_end(uint32_t pipe, uint32_t flags, handle_t *end_out)
{
    err_t err = open_make(OPEN_PIPE, pipe, flags, end_out, NULL);
    if (err)
        return err;
    pipe_states[pipe].readers += (flags & OPEN_READ) != 0;
    pipe_states[pipe].writers += (flags & OPEN_WRITE) != 0;
    pipe_states[pipe].had_writer |= (flags & OPEN_WRITE) != 0;
    return E_OK;
}

/* A new pipe with its first end. */
static err_t open_new(uint32_t flags, uint32_t *pipe_out, handle_t *end_out)
{
    if (!table_take(&pipe_table, names.user, pipe_out))
        return E_FULL;
    struct pipe_state *p = &pipe_states[*pipe_out];
    *p = (struct pipe_state){
        .node = MEMFS_NONE, .user = names.user, .inode = names_new_inode(), .pipe.capacity = PAGE_BYTES};
    if (may_resize(p, PIPE_PAGES))
        p->pipe.capacity = 0;
    err_t err = open_end(*pipe_out, flags, end_out);
    if (err)
        table_give(&pipe_table, *pipe_out);
    else
        buffers_charge(buffers, p->user, 1, capacity_pages(p));
    return err;
}

err_t pipes_make(handle_t *read_end_out, handle_t *write_end_out)
{
    uint32_t pipe;
    err_t err = open_new(OPEN_READ, &pipe, read_end_out);
    if (err)
        return err;
    err = open_end(pipe, OPEN_WRITE, write_end_out);
    if (err) /* the read end's closing frees the pipe */
        os_handle_close(*read_end_out);
    return err;
}

err_t pipes_open_ahead(const struct open_file *file, handle_t *end_out)
{
    struct open_file *end;
    names.user = file->user;
    const err_t err = open_make(OPEN_PIPE, file->index, OPEN_READ, end_out, &end);
    if (err)
        return err;
    end->reads_ahead = true;
    pipe_of(file)->readers++;
    return E_OK;
}

/* ---- waiters ---- */

/* The longest waiting reader or writer of a pipe. */
static struct waiter *waiter_first(uint32_t pipe, bool reader)
{
    struct waiter *w = pipe_states[pipe].first_waiter;
    while (w && (w->op == WAITER_OPEN || w->op == WAITER_DEMAND || waiter_reads(w) != reader))
        w = w->next;
    return w;
}

static void waiter_free(struct waiter *w)
{
    if (w->page != PAGE_REF_NONE)
        pages_give(&page_pool, w->page);
    if (w->file)
        os_handle_close(w->file);
    w->op = WAITER_NONE;
    struct pipe_state *p = &pipe_states[w->pipe];
    *(w->previous ? &w->previous->next : &p->first_waiter) = w->next;
    *(w->next ? &w->next->previous : &p->last_waiter) = w->previous;
    table_give(&waiter_table, (uint32_t)(w - waiters));
}

static struct waiter *waiter_make(enum waiter_op op, uint32_t pipe, uint32_t user, struct request *r)
{
    struct pipe_state *p = &pipe_states[pipe];
    uint32_t i;
    if (!table_take(&waiter_table, user, &i))
        return NULL;
    struct waiter *w = &waiters[i];
    *w = (struct waiter){.op = (uint8_t)op, .pipe = pipe, .reply = request_keep(r), .previous = p->last_waiter};
    *(w->previous ? &w->previous->next : &p->first_waiter) = w;
    p->last_waiter = w;
    return w;
}

static uint32_t take_page(void)
{
    const uint32_t page = pages_take(&page_pool);
    return page == PAGE_REF_NONE && rings_recall_all() ? pages_take(&page_pool) : page;
}

static bool writes_packets(const struct open_file *file)
{
    return file->flags & OPEN_DIRECT && pipes_packets(&pipe_states[file->index]);
}

static err_t waiter_add(enum waiter_op op, const struct open_file *file, uint64_t offset, uint32_t count,
                        const void *data, struct request *r)
{
    uint32_t page = PAGE_REF_NONE;
    if (offset_forbids_waiting(offset))
        return E_AGAIN;
    ASSERT(!ring_is_open(&pipe_states[file->index].ring));
    if (data && (page = take_page()) == PAGE_REF_NONE)
        return E_FULL;
    struct waiter *w = waiter_make(op, file->index, file->user, r);
    if (!w) {
        if (data)
            pages_give(&page_pool, page);
        return E_FULL;
    }
    if (data)
        memcpy(pages_at(&page_pool, page), data, count);
    w->count = count;
    w->page = page;
    w->writes_packet = writes_packets(file);
    w->ticket = ticket_of(offset);
    return REPLY_LATER;
}

void pipes_drop_cancelled(void)
{
    for (uint32_t i = 0; i < table_end(&waiter_table); i++) {
        struct waiter *w = &waiters[i];
        if (w->op == WAITER_NONE || reply_wanted(w->reply))
            continue;
        os_handle_close(w->reply);
        waiter_free(w);
    }
}

/* ---- FILE_OFFSET_AWAIT_READER ---- */

static void answer_demand_waiters(struct pipe_state *p, err_t err)
{
    for (struct waiter *w = p->first_waiter, *next; w; w = next) {
        next = w->next;
        if (w->op != WAITER_DEMAND)
            continue;
        file_write_reply(w->reply, err, &(struct file_write_out){0});
        waiter_free(w);
    }
}

void pipes_note_demand(const struct open_file *file)
{
    struct pipe_state *p = &pipe_states[file->index];
    if (p->is_wanted || !(file->flags & OPEN_READ))
        return;
    p->is_wanted = true;
    answer_demand_waiters(p, E_OK);
}

static err_t await_demand(const struct open_file *file, struct request *r)
{
    const struct pipe_state *p = &pipe_states[file->index];
    if (!p->readers)
        return E_PIPE;
    if (p->is_wanted || ring_is_open(&p->ring))
        return E_OK;
    return waiter_make(WAITER_DEMAND, file->index, file->user, r) ? REPLY_LATER : E_FULL;
}

/* ---- packets ---- */

struct packets *pipes_packets(const struct pipe_state *p)
{
    return p->packet_page == PAGE_REF_NONE ? NULL : pages_at(&page_pool, p->packet_page);
}

bool pipes_are_packets_allowed(const struct open_file *file)
{
    return pipes_packets(&pipe_states[file->index]) != NULL;
}

err_t pipes_allow_packets(const struct open_file *file)
{
    struct pipe_state *p = pipe_of(file);
    if (p->packet_page == PAGE_REF_NONE)
        p->packet_page = take_page();
    return p->packet_page == PAGE_REF_NONE ? E_FULL : E_OK;
}

static uint32_t packet_count(const struct pipe_state *p)
{
    const struct packets *packets = pipes_packets(p);
    return packets ? packets->count : 0;
}

/* A packet is stored whole or not at all. */
static void finish_packet(struct pipe_state *p, uint32_t count, uint32_t *written)
{
    if (*written == count) {
        packets_add(pipes_packets(p), &p->pipe, count);
        return;
    }
    p->pipe.written -= *written;
    pipe_trim(&p->pipe, &page_pool);
    *written = 0;
}

/* ---- moving bytes ---- */

static uint32_t take_bytes(struct pipe_state *p, void *to, uint32_t count, bool is_inline)
{
    struct packets *packets = pipes_packets(p);
    return packets ? packets_take(packets, &p->pipe, &page_pool, to, count, is_inline && count == FILE_READ_DATA_MAX)
                   : pipe_take(&p->pipe, &page_pool, to, count);
}

static bool can_read(const struct pipe_state *p)
{
    return pipe_filled(&p->pipe) > 0 || !p->writers || p->has_gap;
}

static bool has_loss(const struct pipe_state *p)
{
    return p->has_gap || (p->expects_more && !p->writers && !pipe_filled(&p->pipe));
}

static err_t report_loss(struct pipe_state *p)
{
    p->has_gap = false;
    return E_IO;
}

static bool can_write(const struct pipe_state *p, uint32_t count)
{
    uint32_t needed = count <= PIPE_ATOMIC_BYTES ? count : 1;
    return (pipe_room(&p->pipe) >= needed && packet_count(p) < pipe_capacity(&p->pipe) / PAGE_BYTES) || !p->readers;
}

static err_t put_bytes(struct pipe_state *p, const void *from, uint32_t count, bool is_packet, uint32_t *written_out)
{
    if (!p->readers)
        return E_PIPE;
    *written_out = pipe_put(&p->pipe, &page_pool, from, count);
    if (*written_out < count && pipe_room(&p->pipe) > 0 && rings_recall_all())
        *written_out += pipe_put(&p->pipe, &page_pool, (const uint8_t *)from + *written_out, count - *written_out);
    if (is_packet && count)
        finish_packet(p, count, written_out);
    p->written |= *written_out > 0;
    return *written_out == 0 && count > 0 ? E_FULL : E_OK; /* there was room: the page pool is used up */
}

static err_t put_lent(struct pipe_state *p, handle_t reply, uint32_t count, bool is_packet, uint32_t *written_out)
{
    uint32_t room = pipe_room(&p->pipe);
    count = count < room ? count : room;
    err_t err = p->readers ? lent_read(reply, 0, names_bulk, count) : E_PIPE;
    return err ? err : put_bytes(p, names_bulk, count, is_packet, written_out);
}

static err_t take_lent(struct pipe_state *p, handle_t reply, uint32_t count, uint32_t *count_out)
{
    *count_out = take_bytes(p, names_bulk, count, false);
    return lent_write(reply, 0, names_bulk, *count_out);
}

static void answer_reader(struct pipe_state *p, struct waiter *w)
{
    if (w->op == WAITER_READ) {
        struct file_read_out out = {.data = names_bulk};
        out.data_length = take_bytes(p, names_bulk, w->count, true);
        file_read_reply(w->reply, E_OK, &out);
    } else {
        struct file_read_bulk_out out;
        err_t err = take_lent(p, w->reply, w->count, &out.count);
        if (w->end)
            w->end->holds_input = out.count > 0;
        file_read_bulk_reply(w->reply, err, &out);
    }
}

static void answer_writer(struct pipe_state *p, struct waiter *w)
{
    if (w->op == WAITER_WRITE) {
        struct file_write_out out = {0};
        err_t err = put_bytes(p, pages_at(&page_pool, w->page), w->count, w->writes_packet, &out.written);
        file_write_reply(w->reply, err, &out);
    } else {
        struct file_write_bulk_out out = {0};
        err_t err = put_lent(p, w->reply, w->count, w->writes_packet, &out.written);
        file_write_bulk_reply(w->reply, err, &out);
    }
    rings_note_late_write(p, w->ticket);
}

/* Answers the first waiter of one side if its turn has come. Bytes are not spent on one that has given up. */
static bool advance_side(uint32_t pipe, bool reader)
{
    struct pipe_state *p = &pipe_states[pipe];
    struct waiter *w = waiter_first(pipe, reader);
    if (!w || !(reader ? can_read(p) : can_write(p, w->count)))
        return false;
    if (!reply_wanted(w->reply))
        os_handle_close(w->reply);
    else if (reader && has_loss(p))
        reply_send(w->reply, report_loss(p), NULL);
    else if (reader)
        answer_reader(p, w);
    else
        answer_writer(p, w);
    waiter_free(w);
    return true;
}

static void advance(uint32_t pipe)
{
    while (advance_side(pipe, true) || advance_side(pipe, false)) {
    }
    watch_changed(&pipe_states[pipe].watchers, pipe_states[pipe].written ? POLL_READABLE : 0);
    if (pipe_states[pipe].written)
        events_of_node(pipe_states[pipe].node, IN_MODIFY);
    pipe_states[pipe].written = false;
}

/* ---- the operations ---- */

/* E_OK: the server is to do this read or write. */
static err_t admit(struct pipe_state *p, bool writes, uint64_t offset)
{
    if (offset < FILE_OFFSET_NO_WAIT && !ticket_of(offset))
        return E_INVALID;
    if (!writes && has_loss(p))
        return report_loss(p);
    if (!rings_divert(p, writes, ticket_of(offset)))
        return E_OK;
    while (p->first_waiter) {
        reply_send(p->first_waiter->reply, E_BUSY, NULL);
        waiter_free(p->first_waiter);
    }
    return E_BUSY;
}

/* After a read that has filled its message. The program may have asked for more, and with EPOLLET it may wait now. */
static void announce_rest(struct pipe_state *p)
{
    if (pipe_filled(&p->pipe))
        watch_changed(&p->watchers, POLL_READABLE);
}

err_t pipes_read(struct open_file *file, struct request *r, const struct file_read_in *in, struct file_read_out *out)
{
    struct pipe_state *p = &pipe_states[file->index];
    uint32_t count = in->count < FILE_READ_DATA_MAX ? in->count : FILE_READ_DATA_MAX;
    pipes_note_demand(file);
    const err_t refusal = admit(p, false, in->offset);
    if (refusal)
        return refusal;
    if (!can_read(p) || waiter_first(file->index, true))
        return waiter_add(WAITER_READ, file, in->offset, count, NULL, r);
    static uint8_t data[FILE_READ_DATA_MAX]; /* not names_bulk: advance uses that */
    out->data = data;
    out->data_length = take_bytes(p, data, count, true);
    advance(file->index);
    if (out->data_length == FILE_READ_DATA_MAX)
        announce_rest(p);
    return E_OK;
}

err_t pipes_read_bulk(struct open_file *file, struct request *r, uint64_t offset, uint64_t length, uint32_t *count_out)
{
    struct pipe_state *p = &pipe_states[file->index];
    file->holds_input = false;
    pipes_note_demand(file);
    const err_t refusal = admit(p, false, offset);
    if (refusal)
        return refusal;
    if (!can_read(p) || waiter_first(file->index, true)) {
        const err_t outcome = waiter_add(WAITER_READ_BULK, file, offset, (uint32_t)length, NULL, r);
        if (outcome == REPLY_LATER && file->reads_ahead)
            p->last_waiter->end = file;
        return outcome;
    }
    err_t err = take_lent(p, r->reply, (uint32_t)length, count_out);
    file->holds_input = file->reads_ahead && *count_out > 0;
    advance(file->index);
    if (*count_out == IPC_LENT_MAX)
        announce_rest(p);
    return err;
}

err_t pipes_unread(struct open_file *file, struct request *r, uint32_t count)
{
    struct pipe_state *p = pipe_of(file);
    struct packets *packets = pipes_packets(p);
    err_t err = count ? lent_read(r->reply, 0, names_bulk, count) : E_OK;
    if (!err)
        err = packets ? packets_untake(packets, &p->pipe, &page_pool, names_bulk, count)
                      : pipe_untake(&p->pipe, &page_pool, names_bulk, count);
    if (!err)
        file->holds_input = false;
    advance(file->index);
    return err;
}

err_t pipes_peek(struct open_file *file, struct request *r, uint64_t length, uint32_t *count_out)
{
    pipes_note_demand(file);
    if (has_loss(pipe_of(file)))
        return report_loss(pipe_of(file));
    const struct pipe *p = &pipe_of(file)->pipe;
    const struct packets *packets = pipes_packets(pipe_of(file));
    if (packets && length > packets_span(packets))
        length = packets_span(packets);
    const uint32_t count = length < pipe_filled(p) ? (uint32_t)length : pipe_filled(p);
    err_t err = E_OK;
    for (uint32_t done = 0, part; !err && done < count; done += part) {
        const void *from = pipe_peek(p, &page_pool, done, &part);
        part = part < count - done ? part : count - done;
        err = lent_write(r->reply, done, from, part);
    }
    *count_out = count;
    return err;
}

err_t pipes_resize(struct open_file *file, uint32_t bytes, uint32_t *capacity_out)
{
    struct pipe_state *p = pipe_of(file);
    const uint32_t old_pages = capacity_pages(p);
    uint32_t capacity = PAGE_BYTES;
    *capacity_out = pipe_capacity(&p->pipe);
    if (!bytes || bytes > PIPE_PAGES_MAX * PAGE_BYTES)
        return bytes ? E_NOT_PERMITTED : E_OK;
    while (capacity < bytes)
        capacity *= 2;
    if (!may_resize(p, capacity / PAGE_BYTES))
        return E_NOT_PERMITTED;
    const err_t err = packet_count(p) > capacity / PAGE_BYTES ? E_BUSY : pipe_resize(&p->pipe, &page_pool, capacity);
    if (err)
        return err;
    buffers_charge(buffers, p->user, old_pages, capacity_pages(p));
    *capacity_out = capacity;
    advance(file->index);
    return E_OK;
}

err_t pipes_write(struct open_file *file, struct request *r, const struct file_write_in *in, struct file_write_out *out)
{
    struct pipe_state *p = &pipe_states[file->index];
    if (in->offset == FILE_OFFSET_AWAIT_READER)
        return await_demand(file, r);
    const err_t refusal = admit(p, true, in->offset);
    if (refusal)
        return refusal;
    if (!can_write(p, in->data_length) || waiter_first(file->index, false))
        return waiter_add(WAITER_WRITE, file, in->offset, in->data_length, in->data, r);
    err_t err = put_bytes(p, in->data, in->data_length, writes_packets(file), &out->written);
    advance(file->index);
    return err;
}

err_t pipes_write_bulk(struct open_file *file, struct request *r, uint64_t offset, uint64_t length,
                       uint32_t *written_out)
{
    struct pipe_state *p = &pipe_states[file->index];
    const err_t refusal = admit(p, true, offset);
    if (refusal)
        return refusal;
    if (writes_packets(file) && length > PIPE_ATOMIC_BYTES)
        length = PIPE_ATOMIC_BYTES;
    if (!can_write(p, (uint32_t)length) || waiter_first(file->index, false))
        return waiter_add(WAITER_WRITE_BULK, file, offset, (uint32_t)length, NULL, r);
    err_t err = put_lent(p, r->reply, (uint32_t)length, writes_packets(file), written_out);
    advance(file->index);
    return err;
}

static bool is_ready(const struct pipe_state *p, bool writes)
{
    if (ring_is_open(&p->ring))
        return served_ring_is_ready(&p->ring.served, writes);
    return writes ? can_write(p, PIPE_ATOMIC_BYTES) : can_read(p);
}

/* poll waits for the first writer of a named pipe. A read without waiting does not, and asks for POLL_HANGUP. */
uint32_t pipes_ready(const struct open_file *file, uint32_t events)
{
    const struct pipe_state *p = &pipe_states[file->index];
    uint32_t ready = 0;
    if (file->flags & OPEN_READ && (p->had_writer || events & POLL_HANGUP))
        ready |= (is_ready(p, false) ? POLL_READABLE : 0u) | (p->writers ? 0u : POLL_HANGUP);
    if (file->flags & OPEN_WRITE)
        ready |= (is_ready(p, true) ? POLL_WRITABLE : 0u) | (p->readers ? 0u : POLL_HANGUP);
    if (events & POLL_BARE_HANGUP && !p->writers && !pipe_filled(&p->pipe) && !has_loss(p))
        ready &= ~(uint32_t)POLL_READABLE;
    return ready & (events | POLL_HANGUP);
}

uint32_t pipes_ready_for_watch(const struct open_file *file)
{
    uint32_t ready = pipes_ready(file, POLL_READABLE | POLL_WRITABLE);
    if (!(ready & POLL_HANGUP))
        return ready;
    if (!(file->flags & OPEN_READ)) /* without a reader, a write fails */
        return (ready & ~(uint32_t)POLL_HANGUP) | SOCKET_POLL_ERROR;
    return pipe_filled(&pipe_states[file->index].pipe) ? ready : POLL_HANGUP;
}

void pipes_end_closed(struct open_file *file)
{
    struct pipe_state *p = pipe_of(file);
    for (struct waiter *w = p->first_waiter; w && file->reads_ahead; w = w->next)
        if (w->end == file)
            w->end = NULL;
    p->has_gap |= file->holds_input;
    p->readers -= (file->flags & OPEN_READ) != 0;
    p->writers -= (file->flags & OPEN_WRITE) != 0;
    advance(file->index);
    if (!p->readers || !p->writers)
        answer_demand_waiters(p, E_PIPE);
    if (p->readers || p->writers)
        return;
    ASSERT(!p->first_waiter && !ring_is_open(&p->ring));
    buffers_charge(buffers, p->user, capacity_pages(p), 1);
    pipe_clear(&p->pipe, &page_pool);
    if (p->packet_page != PAGE_REF_NONE)
        pages_give(&page_pool, p->packet_page);
    table_give(&pipe_table, file->index);
    if (p->node != MEMFS_NONE) {
        memfs.nodes[p->node].tag = 0;
        memfs_release(&memfs, p->node);
    }
}

/* ---- named pipes ---- */

static void answer_openers(uint32_t pipe)
{
    for (struct waiter *w = pipe_states[pipe].first_waiter, *next; w; w = next) {
        next = w->next;
        if (w->op != WAITER_OPEN)
            continue;
        names_open_reply(w->reply, E_OK, &(struct names_open_out){.file = w->file, .kind = FILE_PIPE});
        waiter_free(w);
    }
}

static err_t await_other_end(uint32_t pipe, handle_t end, struct request *r)
{
    struct waiter *w = waiter_make(WAITER_OPEN, pipe, names.user, r);
    if (!w) {
        os_handle_close(end);
        return E_FULL;
    }
    w->file = end;
    return REPLY_LATER;
}

err_t pipes_open_named(uint32_t node, uint32_t flags, struct request *r, struct directory_open_at_out *out)
{
    uint32_t *tag = &memfs.nodes[node].tag, pipe = *tag - 1;
    handle_t end;
    if (!(flags & (OPEN_READ | OPEN_WRITE)))
        return E_INVALID;
    if (flags & OPEN_NO_WAIT && !(flags & OPEN_READ) && !(*tag && pipe_states[pipe].readers))
        return E_NO_DEVICE;
    err_t err = *tag ? open_end(pipe, flags, &end) : open_new(flags, &pipe, &end);
    if (err)
        return err;
    struct pipe_state *p = &pipe_states[pipe];
    ASSERT(p->node == (*tag ? node : MEMFS_NONE));
    if (!*tag)
        memfs_hold(&memfs, node);
    *tag = pipe + 1;
    p->node = node;
    if (p->readers && p->writers)
        answer_openers(pipe);
    else if (!(flags & OPEN_NO_WAIT))
        return await_other_end(pipe, end, r);
    *out = (struct directory_open_at_out){.file = end, .file_give = true, .kind = FILE_PIPE};
    return E_OK;
}
