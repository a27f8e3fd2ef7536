/* Plans SSH keys from a directory that has an authorized_keys file for each account, under the account's name.
 *
 * People write those files themselves, and can put anybody's public key there. So an imported key is stored like one
 * that the account has added itself: it counts only for a login under that account's name (credentials.h). */
#include "import.h"

#include <dirent.h>
#include <errno.h>
#include <stdlib.h>

#define SSH_KIND     "ssh/"
#define DIGEST_BYTES (DIGEST_TEXT_BYTES - 1)

struct names {
    char **at;
    size_t count;
};

static void append(struct names *names, const char *name, size_t length)
{
    names->at = grown(names->at, names->count, sizeof *names->at);
    names->at[names->count++] = must(strndup(name, length));
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static void sort(struct names *names)
{
    if (names->count)
        qsort(names->at, names->count, sizeof *names->at, compare_names);
}

static bool has(const struct names *names, const char *name)
{
    return names->count && bsearch(&name, names->at, names->count, sizeof *names->at, compare_names);
}

/* In authorized_keys, options come before the key's type. */
static bool has_options(const char *line)
{
    char word[64];
    for (const char *at = line; sscanf(at, "%63s", word) == 1; at += strcspn(at, " \t"), at += strspn(at, " \t"))
        if (ssh_key_type_from_name(word) != SSH_KEYTYPE_UNKNOWN)
            return at != line;
    return false;
}

/* One report is enough for a key in PEM or in PuTTY's format. */
static void skip_block(struct text *text)
{
    const char *line = text_next(text);
    while (line && line[0] != '-')
        line = text_next(text);
}

static struct names read_digests(struct import *im, struct text *text)
{
    char digest[DIGEST_TEXT_BYTES];
    struct names digests = {0};
    for (const char *line = text_next(text); line; line = text_next(text)) {
        if (has_options(line)) {
            report(im, "%s:%u: skipped a key with options, because Shoal cannot enforce them", text->path, text->line);
        } else if (enrolment_parse_key(im->control, line, digest)) {
            report(im, "%s:%u: skipped: %s", text->path, text->line, im->control->error);
            if (line[0] == '-' && strstr(line, "BEGIN "))
                skip_block(text);
        } else {
            append(&digests, digest, DIGEST_BYTES);
        }
    }
    sort(&digests);
    return digests;
}

static bool is_imported(const char *record)
{
    const char *last = strrchr(record, ' ');
    return last && strcmp(last, IMPORTED_MARK) == 0;
}

/* Returns the digests of all of the account's keys. */
static struct names plan_revocations(struct import *im, struct entry *account, const struct names *listed,
                                     const struct text *text)
{
    struct names held = {0};
    const struct credential *c = credentials_of(&im->stored.credentials, account->id);
    for (; c->account == account->id; c++) {
        if (strncmp(c->row->name, SSH_KIND, strlen(SSH_KIND)) != 0)
            continue;
        append(&held, c->row->name + strlen(SSH_KIND), DIGEST_BYTES);
        const char *digest = held.at[held.count - 1];
        if (is_imported(c->row->value) && !has(listed, digest))
            plan_removal(im, STEP_REVOKE_KEY, (struct step){.account = account, .text = digest}, text->path,
                         text->has_end ? NULL : "its last line is not `" END_LINE "`");
    }
    return held;
}

static void plan_addition(struct import *im, struct entry *account, const char *digest, const char *path)
{
    char name[sizeof SSH_KIND + DIGEST_BYTES], key[SHOAL_KEY_MAX + 1], shown[DIGEST_TEXT_BYTES];
    const struct step step = {.account = account, .text = digest};
    snprintf(name, sizeof name, SSH_KIND "%s", digest);
    const char *record = key_table_text(&im->stored.credentials.table, name);
    if (record || is_configured_key(digest))
        report(im, "%s: skipped the key %s: it logs in as %s under every name", path,
               enrolment_show(imported_key_name(&step, key), shown),
               record ? identity_parse(record).name : "the admin of shoal.conf");
    else if (key_table_text_at(&im->stored.removed, account->id))
        report(im, "%s: skipped the key %s: %s was removed, and `access add-key` admits it again", path,
               enrolment_show(imported_key_name(&step, key), shown), account->name);
    else
        plan_step(im, STEP_ADD_KEY, step);
}

static void plan_file(struct import *im, const char *directory, const char *name)
{
    struct text text;
    struct entry *account = list_find(&im->accounts, name);
    const size_t bytes = strlen(directory) + sizeof "/" + strlen(name);
    char *path = must(malloc(bytes));
    snprintf(path, bytes, "%s/%s", directory, name);
    if (!account)
        report(im, "%s: skipped: %s has no account of this name", path, im->accounts.path);
    if (!account || account->state != ENTRY_TAKEN) {
        free(path);
        return;
    }
    if (text_read(im->control, path, &text)) {
        report(im, "skipped %s", im->control->error);
        return;
    }
    char *contents = text.rest;
    const struct names listed = read_digests(im, &text), held = plan_revocations(im, account, &listed, &text);
    free(contents);
    for (size_t i = 0; i < listed.count; i++)
        if (!has(&held, listed.at[i]) && !(i && strcmp(listed.at[i], listed.at[i - 1]) == 0))
            plan_addition(im, account, listed.at[i], path);
}

static err_t list_files(struct control *c, const char *path, struct names *names_out)
{
    DIR *directory = opendir(path);
    if (!directory)
        return control_fail(c, E_IO, "%s: %s", path, strerror(errno));
    err_t err = check_writers(c, path, dirfd(directory));
    while (!err) {
        errno = 0;
        const struct dirent *entry = readdir(directory);
        if (!entry)
            break;
        if (entry->d_name[0] != '.')
            append(names_out, entry->d_name, strlen(entry->d_name));
    }
    if (!err && errno)
        err = control_fail(c, E_IO, "%s: %s", path, strerror(errno));
    closedir(directory);
    sort(names_out);
    return err;
}

err_t plan_keys(struct import *im, const char *directory)
{
    struct names files = {0};
    const err_t err = list_files(im->control, directory, &files);
    for (size_t i = 0; !err && i < files.count; i++)
        plan_file(im, directory, files.at[i]);
    return err;
}
