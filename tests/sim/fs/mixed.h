/* The parts of the mixed workload; see mixed.c. */
#pragma once

#include "byte_history.h"

#define MIXED_FILES 2u
#define ACCOUNT     OWNER_ACCOUNT_FIRST

struct mixed {
    struct modeled_file files[MIXED_FILES];
    bool is_calm;    /* there is no fault, and enough space */
    bool is_crowded; /* the disks are nearly full */
    bool is_stopping;
    uint32_t clients[MACHINES_MAX + 1]; /* tasks on each node that have yet to stop */
};

extern struct mixed mixed;

/* mixed_programs.c */
void run_programs(struct fs *fs); /* a client */
err_t open_for(struct fs *fs, uint32_t user, const char *path, uint32_t flags, struct opener *o);
/* Reads all cells of the file from that path. */
err_t read_span(struct fs *fs, const struct modeled_file *file, const char *path, uint8_t *to);
err_t check_file(struct fs *fs, struct modeled_file *file);

/* mixed_backups.c */
void run_backups(struct fs *fs); /* a client */
void end_backups(struct fs *fs); /* checks the last one, and lets the next be a full one */

/* mixed_space.c */
void create_bystanders(void);
void check_bystanders(void);
void use_up_space(void);                /* while no client runs */
void take_the_rest(struct fs *fs);      /* a client */
void give_back_the_rest(struct fs *fs); /* a client */
void give_back_all(void);
