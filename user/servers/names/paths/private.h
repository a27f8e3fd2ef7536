/* What the files of this module share. */
#pragma once

#include "paths.h"

#include <mounts/record.h>

struct paths {
    uint32_t tmp, devices, services, shared_memory, net; /* the nodes of these directories */
};

extern struct paths paths;

/* tree.c */
/* Creates the node that the place describes. */
err_t tree_store(const struct vfs_place *p, uint32_t *node_out);
err_t tree_store_target(uint32_t link, const char *target); /* removes the link if it fails */
bool tree_redirect(const struct vfs *v, const struct vfs_path *path, struct vfs_step *step);

/* devices.c */
/* Makes /tmp, /dev and /svc. */
void devices_init(void);
void devices_add_service(const char *path, const char *service);
/* Of a device, service, binding or socket. */
err_t devices_open(const struct memfs_node *node, uint32_t flags, struct directory_open_at_out *out);
err_t devices_bind(struct request *r, const struct names_bind_in *in, struct names_bind_out *out);

/* views.c */
err_t views_leave(struct request *r, const struct names_leave_in *in, struct names_leave_out *out);
err_t views_origin(struct request *r, const struct names_origin_in *in, struct names_origin_out *out);
/* What a request does with a path. */
enum view_use {
    VIEW_IGNORED,
    VIEW_LOOK,   /* reads attributes */
    VIEW_READ,   /* opens an existing file without changing it */
    VIEW_WRITE,  /* opens a file and keeps its contents */
    VIEW_CHANGE, /* removes or renames a name, or sets attributes */
    VIEW_SHARE,  /* appends */
    VIEW_CREATE,
    VIEW_CREATE_NEW, /* and fails if the name exists */
    VIEW_SECOND,     /* the new name of a rename */
    VIEW_SECOND_NEW  /* that of a link, or of a rename that must not replace */
};
enum view_use views_use_of_open(uint32_t flags);
/* For a step in a view: the directory that has the name. */
uint32_t views_redirect(const struct vfs_path *path, const struct vfs_step *step);
/* After each request for paths. */
void views_after(void);
void views_before_rmdir(uint32_t dir);
/* The origin of the contents that replace the node's. */
enum memfs_origin views_origin_after(uint32_t node);
void views_note_open(uint32_t node, uint32_t flags, bool is_new);
uint32_t views_listed(uint32_t view, uint32_t record); /* the node in /tmp, or MEMFS_NONE */

/* net.c */
const struct mount_table *net_table(void);

/* site_paths.c */
void site_paths_update(void);
err_t site_paths_look_up(const struct vfs_step *step, uint32_t *node_out);
/* Changes a stop that lies before a site path into PATH_STOP_SITE. */
void site_paths_name_mount(struct vfs_stop *stop);

/* proxies.c */
void proxies_freed(const struct memfs_node *node);
