/* The image server's surroundings. The node's name space is the working directory, and an image is an EROFS file in
 * memory. Each call to the name space and each read of the image is a step of <test/faults.h>. */
#pragma once

#include "server.h"

#include <os/startup.h>
#include <test/check.h>
#include <test/fake_kernel.h>
#include <test/faults.h>

#define AUTHORITY os_startup_handle(STARTUP_SYSTEM)

/* The host's descriptor of a stored file; 0 for an object of the server. */
int descriptor_of(handle_t file);

/* Enters a new temporary directory, runs `script` there, and makes the image from the directory "image". */
void world_begin(const char *script);
/* Checks that every handle, layer and stored file is gone, and removes the directory. */
void world_end(void);

/* As images.mount does. The handle is closed with os_handle_close. */
err_t world_mount(handle_t *root_out);
/* As images.environment does for the admin. Each `hash` is another image with the same files. */
err_t world_login(const char *hash, uint32_t *notices_out, handle_t *root_out);
uint32_t world_image_users(void);
extern uint32_t world_links;      /* counts the calls of names.link */
extern const char *world_domains; /* the network's search domains */
/* The request that the server's dispatcher would pass to a handler. It is valid until the next one. */
struct request *request_on(handle_t object);

/* Calls a handler. The remaining arguments initialise its input. */
#define CALL(handlers, service, op, object, out, ...)                                                                  \
    (handlers).op(request_on(object), &(struct service##_##op##_in){__VA_ARGS__}, out)
#define PATH_CALL(op, root, ...) CALL(path_handlers, names, op, root, &(struct names_##op##_out){0}, __VA_ARGS__)
