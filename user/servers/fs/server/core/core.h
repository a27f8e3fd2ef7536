/* Joins the layers into a server. The simulator links this folder too. */
#pragma once

#include "fs.h"

void fs_create(struct fs *fs);                                  /* comes before any other use. `fs` starts out zeroed */
void fs_init(struct fs *fs, uint32_t node, const char *domain); /* once the node has a number. `domain` may be NULL */
void dispatch_request(struct fs *fs, struct envelope *envelope);
