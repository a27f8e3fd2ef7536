/* Between the files of the image server. */
#pragma once

#include "layers/layer.h"

#include <idl/capture.h>
#include <idl/file.h>
#include <idl/images.h>
#include <idl/inotify.h>
#include <idl/names.h>
#include <idl/special.h>
#include <images/login_root.h>
#include <os/serve.h>
#include <os/syscall.h>
#include <vfs/serve.h>

#define DNS_ADDRESS "127.0.0.1"

/* What a badge stands for: a root, or a directory or a file of the image that is open in one. */
struct object {
    struct layer *layer;
    struct entry *entry; /* NULL: the root itself */
    uint64_t position;
    handle_t copy;  /* the entry's stored file, once this object has used it: see files.c */
    uint32_t flags; /* enum open_flags */
    uint32_t holds; /* its handles count as one, and so does each request in progress */
    bool is_visit;  /* it is a root from images.visit, or a directory that was opened through one */
};

/* For object_create, beside enum open_flags. */
#define OBJECT_VISIT (1u << 31)
#define OBJECT_KNOWN (1u << 30) /* a program has it open already, as a known file */

/* A thread that serves. Handlers run with the mutex of their object's layer. */
struct worker {
    struct object *object;
    alignas(8) char scratch[IPC_LENT_MAX]; /* for the answer */
};

static inline struct worker *worker_of(const struct request *r)
{
    return r->server->context;
}

static inline struct layer *layer_of(const struct request *r)
{
    return worker_of(r)->object->layer;
}

/* objects.c */
extern handle_t server_endpoint;
/* With the layer's mutex, unless the layer is new. The handle is to be given away. */
err_t object_create(struct layer *l, struct entry *e, uint32_t flags, handle_t *handle_out);
/* Changes a file's attributes to those that this object shows. */
void object_show_attributes(const struct object *o, struct file_attributes *attributes);
/* NULL: no such object. */
struct object *object_hold(uint64_t badge);
/* These two block. They take the layer's mutex, and destroy a layer with its last object, unless it is an
 * environment's. */
void object_release(struct object *o);
void object_closed(uint64_t badge);

/* nodes.c */
struct vfs layer_vfs(struct layer *l, const struct file_ids *ids);
/* Of an open file that came with the request. NULL: it is not of the request's layer. */
struct entry *entry_of_badge(const struct request *r, uint64_t badge);

static inline struct entry *entry_of(const struct vfs_node *node)
{
    return (struct entry *)(uintptr_t)node->id;
}

/* paths.c, files.c, furnish.c */
err_t serve_stored_name(struct request *r, const struct images_name_in *in, struct images_name_out *out);
extern const struct names_server path_handlers;
extern const struct inotify_server inotify_handlers;
extern const struct special_server special_handlers;
extern const struct file_server file_handlers;
err_t serve_stand(struct request *r, const struct images_stand_in *in, struct images_stand_out *out);
err_t serve_mount_point(struct request *r, const struct images_mount_point_in *in, struct images_mount_point_out *out);
err_t serve_generated(struct request *r, const struct images_generated_in *in, struct images_generated_out *out);
err_t serve_locate(struct request *r, const struct images_locate_in *in, struct images_locate_out *out);

/* known.c */
err_t serve_table(struct request *r, const struct images_table_in *in, struct images_table_out *out);
err_t serve_known_paths(struct request *r, const struct images_known_paths_in *in, struct images_known_paths_out *out);
err_t serve_open_known(struct request *r, const struct images_open_known_in *in, struct images_open_known_out *out);
err_t serve_look_up(struct request *r, const struct images_look_up_in *in, struct images_look_up_out *out);
void known_note_lookup(const struct layer *l, const struct entry *directory, const char *name);

/* environments.c. All block, and are called without a layer's mutex. */
/* Takes `content` and `names` over. `notices_out` may be NULL. */
err_t environment_enter(struct content *content, handle_t names, uint32_t user, uint32_t *notices_out,
                        handle_t *root_out);
enum image_temporary environment_find_temporary(uint32_t user, const char *path);
err_t environment_update_temporary(uint32_t user, const char *path, bool copies);
void environment_reset(uint32_t user, bool by_owner);
/* After one of its layers has lost its last object. */
void environment_tidy(struct environment *v);

/* carry.c. With the mutexes of both layers. Adds to *notices. */
err_t layer_carry(struct layer *from, struct layer *to, uint32_t *notices);

/* shared.c. The first three take any entries: as entry_child, before entry_next starts, and before any use. */
err_t shared_child(struct layer *l, struct entry *directory, const char *name, struct entry **entry_out);
err_t shared_list(struct layer *l, struct entry *directory);
err_t shared_copy(struct layer *l, struct entry *e, bool empty);
bool shared_is_top(const struct layer *l, const struct entry *directory); /* whether it is an environment's /tmp */
/* See images.find_temporary and images.update_temporary. */
enum image_temporary shared_compare(const struct layer *l, const char *path);
err_t shared_update(struct layer *l, const char *path, bool copies);

/* building.c */
err_t serve_begin_build(struct request *r, const struct images_begin_build_in *in, struct images_begin_build_out *out);
err_t serve_end_build(struct request *r, const struct images_end_build_in *in, struct images_end_build_out *out);

/* written.c */
err_t serve_written(struct request *r, const struct images_written_in *in, struct images_written_out *out);

/* stores.c */
void stores_start_cleaning(void);
/* Blocks. Errors as for images.make_store. */
err_t stores_prepare(uint32_t user, uint32_t store);

/* xattrs.c */
err_t xattrs_serve_file(struct request *r, const struct file_xattr_in *in, struct file_xattr_out *out);
err_t xattrs_read(struct request *r, struct entry *e, const struct directory_xattr_at_in *in,
                  struct directory_xattr_at_out *out);

/* dns.c: starts to answer on DNS_ADDRESS, unless it does. */
void dns_start(void);

/* saved.c */
/* Parents come before their children. */
const struct entry *next_entry(const struct entry *e, uint32_t *depth);
extern const struct capture_server capture_handlers;
