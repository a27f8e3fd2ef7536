/* Requests that start at an open file with the flags of <abi/binds.h>. */
#pragma once

#include "server/server.h"

#include <abi/binds.h>

extern bool binds_are_used; /* since the server's start */

/* The flags that a path inherits from a handle of the request. */
uint32_t bind_of(const struct request *r, handle_t start, const char *path);
/* Blocks. E_OK unless the bind is read-only. A path that leaves the bind gives E_SYMLINK. */
err_t bind_check_change(const struct request *r, handle_t directory, const char *path, bool follows, err_t if_found,
                        err_t if_missing);
/* Blocks. opener_open() for a request with these flags. */
err_t bind_open(const struct request *r, handle_t start, const struct caller *caller, const char *path, uint32_t flags,
                uint32_t mode, struct opener *o);
err_t bind_serve_advance(struct request *r, const struct directory_advance_in *in, struct directory_advance_out *out);
