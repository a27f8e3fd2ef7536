/* restore: verifies a backup, moves fences above the old cluster's, and writes its keys in batches. */
#include "../shoal.h"
#include "accounts.h"
#include "whole.h"

#include <abi/node.h>
#include <abi/roles.h>
#include <abi/system_keys.h>
#include <base/try.h>
#include <control/cluster.h>
#include <errno.h>
#include <idl/cluster.h>
#include <mounts/record.h>
#include <os/account_groups.h>
#include <shoal/keys.h>
#include <shoal/txn.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define CALL_MS       60000
#define JOBS_PREFIX   SYSTEM_KEY_PREFIX "jobs/"
#define JOBS_HEAD     JOBS_PREFIX "head" /* starts the scheduler, so it is written last */
#define ACCESS_PREFIX SYSTEM_KEY_PREFIX "access/"
#define FS_PREFIX     SYSTEM_KEY_PREFIX "fs/" /* describes the old cluster's disks */

struct restore {
    bool check, force, has_jobs, has_access, scheduler_runs;
    uint64_t fence_above;
    const char *path;
    struct shoal_txn batch;
    size_t head_bytes;
    uint8_t head[SHOAL_VALUE_MAX];
};

static bool starts_with(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

static int require_new_cluster(void)
{
    struct shoal_keys keys;
    struct shoal_key key;
    err_t err = shoal_keys_begin(&keys, shoal_cluster(), "");
    while (!err) {
        err = shoal_keys_next(&keys, shoal_in_ms(CALL_MS), &key);
        if (err != E_OK)
            break;
        if (starts_with(key.name, JOBS_PREFIX))
            return fail("this cluster is not new: it has run jobs. Use --force to write over its keys");
        if (!starts_with(key.name, SYSTEM_KEY_PREFIX))
            return fail("this cluster is not new: it has the key %s. Use --force to write over its keys", key.name);
    }
    return err == E_NOT_FOUND ? 0 : fail("%s", words_for(err));
}

/* The next epoch is above all that the old cluster granted after the backup. The time of day orders several restores
 * of one backup. */
static int raise_counters(const struct restore *r, const struct backup_summary *s)
{
    uint64_t fence = ((s->fence >> 56) + 1) << 56 | (uint64_t)(uint32_t)time(NULL) << 24;
    err_t err = cluster_raise_counters(shoal_cluster(), shoal_in_ms(CALL_MS),
                                       fence > r->fence_above ? fence : r->fence_above, s->sequence, s->job);
    return err ? fail("cannot raise the fencing tokens: %s", words_for(err)) : 0;
}

static err_t flush(struct restore *r)
{
    bool held;
    err_t err = E_OK;
    if (r->batch.count)
        err = shoal_txn_commit(&r->batch, shoal_cluster(), shoal_in_ms(CALL_MS), &held, NULL);
    shoal_txn_begin(&r->batch);
    return err;
}

static err_t write_key(struct restore *r, const char *key, const void *value, size_t bytes)
{
    size_t step_bytes = sizeof(struct txn_step) + strlen(key) + bytes + 7;
    err_t err = E_OK;
    if (r->batch.count == TXN_STEPS_MAX || r->batch.used + step_bytes > TXN_BYTES_MAX)
        err = flush(r);
    if (!err && step_bytes > TXN_BYTES_MAX)
        return shoal_put(shoal_cluster(), shoal_in_ms(CALL_MS), key, value, bytes, SHOAL_ANY_REVISION, NULL);
    shoal_txn_put(&r->batch, SHOAL_THEN, key, value, bytes);
    return err;
}

/* This cluster keeps its own events and last lines. A running scheduler would not notice jobs that are written under
 * it, so then its own stay too. */
static bool is_left_out(const struct restore *r, const char *key)
{
    return (starts_with(key, FS_PREFIX) && !starts_with(key, FS_PREFIX "quota/") && !starts_with(key, GROUP_KEYS) &&
            strcmp(key, MOUNTS_KEY) != 0) ||
           starts_with(key, NODE_KEY_PREFIX) || (r->scheduler_runs && starts_with(key, JOBS_PREFIX));
}

static const char *visit(void *context, const char *key, const void *value, size_t bytes)
{
    struct restore *r = context;
    if (is_left_out(r, key))
        return NULL;
    r->has_access |= starts_with(key, ACCESS_PREFIX);
    if (strcmp(key, JOBS_HEAD) == 0 && bytes <= sizeof r->head) {
        r->has_jobs = true;
        r->head_bytes = bytes;
        memcpy(r->head, value, bytes);
        return NULL;
    }
    err_t err = write_key(r, key, value, bytes);
    return err ? words_for(err) : NULL;
}

/* Without a file, those of the whole backup that was unpacked. */
static const char *visit_keys(FILE *file, backup_visitor *visitor, void *context)
{
    if (!file)
        return unpack_visit_keys(visitor, context);
    rewind(file);
    return backup_read(file, visitor, context, &(struct backup_summary){0});
}

static const char *write_keys(struct restore *r, FILE *file)
{
    err_t err = shoal_get(shoal_cluster(), shoal_in_ms(CALL_MS), JOBS_HEAD, r->head, sizeof r->head, NULL, NULL);
    if (err && err != E_NOT_FOUND)
        return words_for(err);
    r->scheduler_runs = !err;
    if (r->scheduler_runs)
        puts("This cluster has jobs of its own; those of the backup are left out.");
    shoal_txn_begin(&r->batch);
    TRY(visit_keys(file, visit, r));
    if (r->has_jobs)
        err = write_key(r, JOBS_HEAD, r->head, r->head_bytes);
    else
        err = E_OK;
    if (!err)
        err = flush(r);
    return err ? words_for(err) : NULL;
}

static int load_keys(struct restore *r, FILE *file, const struct backup_summary *s)
{
    const char *error = write_keys(r, file);
    if (error)
        return fail("the restore is incomplete: %s. Remove the cause and repeat it with --force", error);
    printf("restored %llu keys of revision %llu\n", (unsigned long long)s->keys, (unsigned long long)s->revision);
    puts("Locks, sessions, ephemeral keys and service names are not restored.");
    if (r->has_jobs)
        printf("Unfinished jobs continue.%s\n",
               file ? " Their inputs and logs are in /data/.jobs, which is not part of this backup." : "");
    if (r->has_jobs)
        puts("Tasks that were running count as lost with their nodes.");
    if (r->has_access)
        puts("The SSH host key, the TLS authority and the credentials are now those of the backup.");
    return 0;
}

static int restore(struct restore *r, FILE *file)
{
    struct backup_summary s;
    const char *error = backup_read(file, NULL, NULL, &s);
    if (error)
        return fail("%s: %s", r->path, error);
    if (r->check) {
        printf("%s: intact, revision %llu, %llu keys\n", r->path, (unsigned long long)s.revision,
               (unsigned long long)s.keys);
        return 0;
    }
    if (!cluster_handle() || (!r->force && require_new_cluster()))
        return 1;
    error = visit_keys(file, accounts_check_key, NULL);
    if (!error)
        error = accounts_check_homes();
    if (error)
        return fail("%s", error);
    if (raise_counters(r, &s))
        return 1;
    admin_action_record();
    return load_keys(r, file, &s);
}

static int require_no_key(const char *prefix, const char *cause)
{
    struct shoal_keys keys;
    struct shoal_key key;
    err_t err = shoal_keys_begin(&keys, shoal_cluster(), prefix);
    if (!err)
        err = shoal_keys_next(&keys, shoal_in_ms(CALL_MS), &key);
    if (!err)
        return fail("this cluster is not new: %s", cause);
    return err == E_NOT_FOUND ? 0 : fail("%s", words_for(err));
}

static int require_unused_cluster(const struct restore *r)
{
    return !cluster_handle() || require_no_key(JOBS_HEAD, "it has run jobs") ||
           (!r->force && (require_new_cluster() ||
                          require_no_key(ACCOUNT_ID_KEYS, "it has accounts. Use --force if they are the backup's")));
}

static int restore_whole(struct restore *r, FILE *file)
{
    struct backup_summary s;
    if (r->check) {
        (void)unpack(file, true, &s);
        return progress.gaps ? fail_for_gaps("The rest can be restored") : 0;
    }
    if (require_unused_cluster(r))
        return 1;
    staging_begin();
    const struct archive_label *label = unpack(file, false, &s);
    const char *error = visit_keys(NULL, accounts_check_key, NULL);
    if (error)
        return fail("%s", error);
    if (require_unused_cluster(r) || raise_counters(r, &s))
        return 1;
    admin_action_record();
    staging_publish(label);
    printf("restored the files of %s\n", snapshot_text(&label->snapshot));
    if (load_keys(r, NULL, &s))
        return 1;
    staging_end();
    return progress.gaps ? fail_for_gaps("The rest is restored") : 0;
}

/* A backup of the tables is read twice, so a pipe is kept in memory. */
static int restore_from_input(struct restore *r)
{
    char block[4096], *bytes = NULL;
    size_t size = 0;
    FILE *spool = open_memstream(&bytes, &size);
    if (!spool)
        return fail("out of memory");
    while (!ferror(spool)) {
        const size_t count = fread(block, 1, sizeof block, stdin);
        if (count <= 0)
            break;
        fwrite(block, 1, count, spool);
    }
    bool failed = ferror(spool) || ferror(stdin);
    FILE *file = fclose(spool) != 0 || failed ? NULL : fmemopen(bytes, size, "rb");
    int status;
    if (file) {
        status = restore(r, file);
        fclose(file);
    } else {
        status = fail("standard input: %s", size || failed ? strerror(errno) : "it is empty");
    }
    free(bytes);
    return status;
}

int restore_run(int argc, char **argv)
{
    struct restore r = {0};
    const struct cli_option restore_options[] = {
        CLI_FLAG("check", 0, &r.check),
        CLI_FLAG("force", 0, &r.force),
        CLI_FLAG("quiet", 0, &progress.is_quiet),
        CLI_NUMBER("fence-above", 0, &r.fence_above, 0, INT64_MAX),
        CLI_END,
    };
    if (!parse_words(argv + 1, restore_options, 0, 1, 1))
        return usage();
    if (!r.check && control_require_finalized(control()))
        return fail("%s", control()->error);
    r.path = parsed.operands[0];
    FILE *file = strcmp(r.path, "-") == 0 ? stdin : fopen(r.path, "rb");
    if (!file)
        return fail("%s: %s", r.path, strerror(errno));
    setvbuf(file, NULL, _IOFBF, BLOCK_BYTES);
    int status;
    if (ungetc(getc(file), file) == ARCHIVE_INDEX[0])
        status = restore_whole(&r, file);
    else
        status = file == stdin ? restore_from_input(&r) : restore(&r, file);
    fclose(file);
    return status;
}
