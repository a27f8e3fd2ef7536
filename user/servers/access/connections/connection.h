/* What both servers do with a TCP connection. */
#pragma once

#include <abi/types.h>

#define ADDRESS_TEXT_BYTES 16
#define CONNECTIONS_MAX    312u

/* Writes an IPv4 address, given in host byte order, as text and returns `text`. */
char *address_text(uint32_t ipv4, char text[ADDRESS_TEXT_BYTES]);

/* NAME@ADDRESS, as the events name who acted. Returns `text`. */
#define ACTOR_BYTES 96
char *actor_text(const char *name, uint32_t ipv4, char text[ACTOR_BYTES]);
char *actor_text_at(const char *name, const char *address, char text[ACTOR_BYTES]);

/* Sets TCP_NODELAY and SO_KEEPALIVE. Returns the peer's address in host byte order. */
uint32_t connection_prepare(handle_t socket);

/* How many connections this machine accepts if each may use `bytes_each` of its memory. */
uint32_t connection_limit(uint64_t bytes_each);

/* Starts a detached thread. */
bool connection_start_thread(void *(*run)(void *context), void *context);
