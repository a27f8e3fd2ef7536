/* A queue that any member can leave in constant time. All zero is an empty queue, or a link that is in none. */
#pragma once

#include <stddef.h>

struct chain {
    struct chain *next, *previous;
};

static inline void chain_leave(struct chain *link)
{
    if (!link->next)
        return;
    link->next->previous = link->previous;
    link->previous->next = link->next;
    *link = (struct chain){0};
}

/* A link that is in a queue already stays where it is. */
static inline void chain_join(struct chain *queue, struct chain *link)
{
    if (link->next)
        return;
    *link = (struct chain){queue, queue->previous ? queue->previous : queue};
    link->previous->next = link;
    queue->previous = link;
}

static inline void *chain_take_at(struct chain *queue, size_t offset)
{
    struct chain *first = queue->next;
    if (!first || first == queue)
        return NULL;
    chain_leave(first);
    return (char *)first - offset;
}

/* Removes and returns the oldest item, or NULL. */
#define CHAIN_TAKE(queue, type, member) ((type *)chain_take_at(queue, offsetof(type, member)))
