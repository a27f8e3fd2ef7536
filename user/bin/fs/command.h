/* The commands `fs`, `df` and `mount`. Each function returns an exit status. */
#pragma once

#include <control/storage.h>
#include <idl/fs.h>
#include <idl/net_mounts.h>

#define QUOTA_SYNOPSIS "fs quota ACCOUNT|GROUP|--default [--bytes SIZE] [--files COUNT]\n"

struct size_text {
    char text[24];
};

/* These two end the program if the file server does not answer. The report is valid until the next call. */
handle_t file_server(void);
const struct control_storage *fetch_status(void);
struct size_text human_size(uint64_t bytes);
void print_warning(void); /* if /data is in memory */
void print_replicas(const struct fs_status *status);

/* Asks a mount's server from this node, and returns an enum net_mount_state. */
uint32_t mount_probe(const char *name, char reason_out[NET_MOUNTS_STATE_REASON_MAX + 1]);

int status_command(bool json);
int scrub_command(bool wait);
int where_command(const char *path);
int check_command(const char *path);
int mirror_command(const char *choice); /* NULL: show it */
int snapshot_command(char **words, bool json, const char *usage);
int usage_command(bool of_groups, bool json);
int quota_command(char **words);
int df_command(int argc, char **argv);
int mount_command(int argc, char **argv);
