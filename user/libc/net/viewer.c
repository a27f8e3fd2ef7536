/* The program's side of abi/socket_view.h. A forked child shares its parent's views. */
#include <abi/socket_view.h>
#include <idl/socket_view.h>
#include <os/own_maps.h>
#include <os/startup.h>
#include <os/syscall.h>

#include "libc.h"

#define BUSY_TICKS (1ull << 32)
#define BUSY_CALLS 32u

/* Another thread may fork at any point, so the pointer goes first. */
void viewer_end(struct viewer *v)
{
    struct socket_view *page = __atomic_exchange_n(&v->page, NULL, __ATOMIC_SEQ_CST);
    if (page)
        os_vm_unmap(os_process(), (uint64_t)page, PAGE_BYTES);
}

static void open_view(struct viewer *v, handle_t object)
{
    handle_t memory;
    uint64_t at;
    if (socket_view_open(object, DEADLINE_NEVER, &memory) != E_OK)
        return;
    if (os_map_own(memory, 0, PAGE_BYTES, VM_READ | VM_WRITE, &at) == E_OK)
        v->page = (struct socket_view *)at;
    os_handle_close(memory);
}

/* It asks for a view at most once in BUSY_TICKS, since processes that share a socket close each other's. */
void viewer_note_answer(struct viewer *v, handle_t object, err_t err, bool could_wait)
{
    if ((could_wait && !v->page) || (err != E_OK && err != E_AGAIN) || !os_mutex_try(&v->lock))
        return;
    trust_renew(&v->trust);
    if (v->trust.answered_at - v->counted_from > BUSY_TICKS) {
        v->counted_from = v->trust.answered_at;
        v->calls = 0;
    }
    if (!v->page && ++v->calls == BUSY_CALLS)
        open_view(v, object);
    os_mutex_unlock(&v->lock);
}

static bool leave(struct viewer *v, bool result)
{
    os_mutex_unlock(&v->lock);
    return result;
}

/* True: the view is valid, and the caller has the lock. */
static bool enter(struct viewer *v, union socket_view_state *state_out)
{
    if (!__atomic_load_n(&v->page, __ATOMIC_RELAXED) || !os_mutex_try(&v->lock))
        return false;
    state_out->word = v->page ? __atomic_load_n(&v->page->state, __ATOMIC_ACQUIRE) : 0;
    if (state_out->flags & SOCKET_VIEW_CLOSED)
        viewer_end(v);
    return (v->page && (state_out->flags & SOCKET_VIEW_VALID)) || leave(v, false);
}

static uint32_t readiness_of(union socket_view_state state)
{
    return state.ready | (state.count ? POLL_READABLE : 0);
}

bool viewer_poll(struct viewer *v, uint32_t *ready_out)
{
    union socket_view_state state;
    if (!enter(v, &state))
        return false;
    *ready_out = readiness_of(state);
    return leave(v, trust_holds(&v->trust));
}

bool viewer_lacks_input(struct viewer *v)
{
    union socket_view_state state;
    return enter(v, &state) && leave(v, trust_holds(&v->trust) && state.flags & SOCKET_VIEW_WHOLE && !state.count);
}

/* The key is a descriptor, which may have been closed or reused. The trust in the set covers its sockets. */
static bool test_watch(const struct socket_view_watch *watch, uint32_t *events_out)
{
    union socket_view_state state = {0};
    struct open_file *file = file_for_reading((int)watch->key);
    if (!file)
        return false;
    const bool is_known =
        enter(&file->viewer, &state) && leave(&file->viewer, file->viewer.page->badge == watch->badge);
    file_release(file);
    *events_out = readiness_of(state) & watch->events;
    return is_known;
}

/* If more are ready than the caller takes, the server lets them take turns. */
bool viewer_collect(struct viewer *v, struct watch_event *events, uint32_t most, uint32_t *count_out)
{
    union socket_view_state state;
    if (!enter(v, &state))
        return false;
    if (!trust_holds(&v->trust) || state.count > SOCKET_VIEW_WATCHES)
        return leave(v, false);
    *count_out = 0;
    for (uint32_t i = 0, ready; i < state.count; i++) {
        const struct socket_view_watch watch = v->page->queue[i];
        if (!test_watch(&watch, &ready) || (ready && *count_out == most))
            return leave(v, false);
        if (ready)
            events[(*count_out)++] = (struct watch_event){.data = watch.data, .key = watch.key, .events = ready};
    }
    __atomic_thread_fence(__ATOMIC_ACQUIRE);
    return leave(v, __atomic_load_n(&v->page->state, __ATOMIC_RELAXED) == state.word);
}
