/* The part of `status` about a node's encrypted disks. */
#pragma once

#include "node_view.h"

struct json;
/* Prints lines, or with `j` adds a member to its open object. */
void encryption_show(const struct node_view *view, struct json *j);
