/* The versions of the cluster's nodes, for `upgrade` and `nodes`. */
#pragma once

#include "../nodes/summary.h"

#include <control/cluster.h>

/* "0.2+1a2b3c4d"; "-" for NULL or an unreachable node. Valid until the next call. */
const char *version_text(const struct cluster_version *row);
/* The nodes that run the same image as `like`. */
struct node_set versions_with_image(const struct control_versions *v, const struct cluster_version *like);
/* One line that names the nodes of each version. */
void versions_summarize(const struct control_versions *v);
int versions_show(const struct listing_format *format);
