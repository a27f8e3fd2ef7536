/* The subcommands of `image`. Each returns the exit status. */
#pragma once

#include <cli/options.h>
#include <err.h>
#include <errno.h>
#include <images/settings.h>
#include <images/start.h>
#include <os/account.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { STATUS_USAGE = 2, STATUS_NO_IMAGE = 125, STATUS_CANNOT_RUN = 126, STATUS_NO_PROGRAM = 127 };

/* main.c */
extern const char usage_text[];

/* adding.c: a process adds one image. All exit after a failure. */
void adding_begin(const char *image_name);
_Noreturn void adding_refuse(const char *format, ...) __attribute__((format(printf, 1, 2)));
void adding_check(int error);     /* 0, or an errno value of the store */
uint32_t adding_make_store(void); /* returns the store */
int adding_create(void);          /* returns the file */
void adding_write(int out, const void *from, size_t bytes);
void adding_finish(int out, const struct image_header *header, const char *base_hash); /* NULL: it has no base */

/* build.c */
int build_command(char **words);

/* import.c. `path` NULL: standard input. */
int import_command(const char *name, const char *path);

/* manage.c */
int list_command(bool json);
int remove_command(char **names);
int prune_command(void);
/* `all`: the setting for everybody. `name` NULL: remove it. */
int set_default_command(bool all, const char *name);
int show_default_command(bool all);

/* run.c. Returns only after a failure. */
int run_command(char **words);
/* Blocks. Enters the image as `run` does, but keeps the caller's user and directory. `environment` is the root to use,
 * or HANDLE_NONE for a new one. Exits after a failure. */
void enter_for_login(const char *name, handle_t environment);
/* As `mkdir -p`. Returns 0, or the first errno value other than EEXIST. */
int make_directories(char *path);
const char *mount_error(err_t error);
cli_reader read_volume; /* its context is a struct binds */
/* For a process that has entered a root from the directory `callers`. No entry point runs. */
_Noreturn void run_as_root(const struct image_settings *given, const char *callers, bool has_volume, char **command);

/* keep.c */
int keep_command(char **words);

/* login.c. `command` NULL: a login shell. Returns only after a failure. */
int login_command(const char *name, char *command, bool runs_rc);
/* `account` NULL: the caller's own environment. */
int reset_command(const char *account);

/* profile.c. Gives $HOME a .profile if it has no start-up file for a login shell. */
void provide_profile(void);

/* folders.c. The two that return an errno value also give the path after an error. */
#define FOLDER_PATH_BYTES 128u
enum owners_folder { FOLDER_OF_VOLUMES, FOLDER_OF_RESULTS };
uint32_t own_user(void);
int folder_name(enum owners_folder kind, char path_out[FOLDER_PATH_BYTES]);
int folder_make(enum owners_folder kind, char path_out[FOLDER_PATH_BYTES]);
const char *folder_error(int error);

/* volume.c: the folders of an image's declared volumes. All exit after a failure. */
#define VOLUME_VARIABLE "SHOAL_VOLUME"
struct volume {
    const char *folder;      /* NULL: it is chosen by the names */
    const char *job, *image; /* `job` may be NULL */
    const char *user;        /* the image's, or NULL */
    bool is_quiet;
    bool is_of_task;
    bool is_joined; /* another process has made the folders */
};
/* Adds those that have no --volume, except /data, and fills the new ones. The root must have no volume yet, unless it
 * is joined. */
struct binds;
void volumes_add_declared(const struct volume *v, const struct image_settings *settings, struct binds *b);
/* Creates the folder for /data and attaches it. */
void volume_make(const struct volume *v);
/* From now on this process and those it starts see the folder at /data. */
void volume_attach(const char *folder);
/* Lets the image's user, which may be NULL, write to a new folder. */
void volume_give(const char *folder, const char *user);

/* binds.c: the volumes of --volume. All exit after a failure. */
struct binds {
    struct sched_volume *list; /* by target, but /data first */
    uint32_t count;
    bool is_file[SCHED_VOLUMES_MAX];
};
/* Returns NULL, or why it was not added. */
const char *binds_add(struct binds *b, const char *text);
void binds_inherit(struct binds *b); /* those of the caller */
bool binds_replace_data(const struct binds *b);
/* Creates the missing sources. The root must have no volume yet. */
void binds_prepare(struct binds *b, const char *user, bool are_inherited);
/* `has_data`: volume.c has attached a folder. */
void binds_attach(const struct binds *b, bool has_data);
/* In a root that another process sets up: blocks until that has attached them. */
void binds_await(const struct binds *b);
/* Sets the variables by which `on` and `run` pass all volumes on. False: /data is all of the cluster's. */
bool binds_export(const struct binds *b);

/* user.c. USER or USER:GROUP, each a name of the image or a number. */
void become_user(const char *text);
uint32_t user_id(const char *text);
/* Adds each account of the cluster to the image's users and groups, unless they have its id. */
void add_account(void);
/* The home of the image's user, if it has one, replaces this. */
void set_default_home(bool has_volume);

/* group_file.c. The root must be the current one. */
void update_groups(uint32_t last_account);
/* If the account has a new name or home, this removes the lines that add_account() wrote for it. */
void drop_outdated_lines(uint32_t id);
