/* The subcommands of `image`. Each returns the exit status. */
#pragma once

#include <err.h>
#include <errno.h>
#include <images/start.h>
#include <os/account.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { STATUS_USAGE = 2, STATUS_NO_IMAGE = 125, STATUS_CANNOT_RUN = 126, STATUS_NO_PROGRAM = 127 };

/* main.c */
extern const char usage_text[];

/* import.c. `path` NULL: standard input. */
int import_command(const char *name, const char *path);

/* manage.c */
int list_command(bool json);
int remove_command(char **names);
int prune_command(void);
/* `all`: the setting for everybody. `name` NULL: remove it. */
int set_default_command(bool all, const char *name);
int show_default_command(bool all);
/* Deletes what is neither named nor needed, as far as that is possible now. */
void sweep(void);

/* run.c. Returns only after a failure. */
int run_command(char **words);
/* Blocks. Enters the image as `run` does, but keeps the caller's user and directory. Exits after a failure. */
void enter_for_login(const char *name);
bool is_under(const char *path, const char *directory);

/* login.c. `command` NULL: a login shell. Returns only after a failure. */
int login_command(const char *name, char *command);

/* volume.c. Both exit after a failure. */
#define VOLUME_VARIABLE "SHOAL_VOLUME"
struct volume {
    const char *folder;      /* NULL: it is chosen by the names */
    const char *job, *image; /* `job` may be NULL */
    bool is_quiet;
};
/* Creates the folder and attaches it. False: it is all of /data. */
bool volume_make(const struct volume *v);
/* From now on this process and those it starts see the folder at /data. */
void volume_attach(const char *folder);

/* user.c. USER or USER:GROUP, each a name of the image or a number. */
void become_user(const char *text);
/* Adds the caller's account to the image's users and groups, unless they have its id. */
void add_account(void);
/* The home of the image's user, if it has one, replaces this. */
void set_default_home(bool has_volume);
