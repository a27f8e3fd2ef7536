#include "state.h"

#define EVENTS_OF_DATA 64u
#define EVENTS_OF_PEER 3u /* kept for LINK_UP and LINK_DOWN, which must never be lost */

uint32_t events_capacity(uint32_t slot_count)
{
    return EVENTS_OF_DATA + EVENTS_OF_PEER * slot_count;
}

bool event_room(const struct link *l)
{
    return l->event_count < EVENTS_OF_DATA;
}

void event_put(struct link *l, const struct link_event *event)
{
    const uint32_t capacity = events_capacity(l->slot_count);
    ASSERT(l->event_count < capacity);
    l->events[(l->event_first + l->event_count++) % capacity] = *event;
}

bool link_next_event(struct link *l, struct link_event *event)
{
    if (!l->event_count)
        return false;
    *event = l->events[l->event_first];
    l->event_count--;
    l->event_first = l->event_count ? (l->event_first + 1) % events_capacity(l->slot_count) : 0;
    return true;
}

void link_event_done(struct link *l, const struct link_event *event)
{
    if (event->data)
        give(l, (void *)(uintptr_t)event->data, event->bytes);
}
