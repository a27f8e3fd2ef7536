/* The network server's heap, shared by lwIP and the sockets. It grows with use, up to the server's Budget. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

void heap_start(void);
/* Returns NULL when the heap is full. A block holds at most 64 KiB of data plus headers. */
void *heap_allocate(size_t bytes);
void *heap_allocate_zeroed(size_t count, size_t bytes);
void heap_free(void *block);
size_t heap_block_bytes(size_t bytes); /* what a block of that size takes from the heap */
/* True when what is left is reserved for the protocols and for sockets that have nothing queued. */
bool heap_is_low(void);
size_t heap_room_bytes(void); /* until it is low */
/* True when it is half full. Buffers then keep to their base size. */
bool heap_is_tight(void);
size_t heap_bytes(void); /* its limit */
/* Gives back the memory that was not needed since the last call. */
void heap_trim(void);
