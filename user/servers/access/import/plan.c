/* Collects the steps of an import, prints them, and reports what it skips. */
#include "import.h"

#include <err.h>
#include <stdarg.h>

void report(struct import *im, const char *format, ...)
{
    char text[CONTROL_ERROR_BYTES];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    for (char *at = text; *at; at++) /* it quotes the lists */
        if ((uint8_t)*at < ' ' || *at == '\x7f')
            *at = '?';
    warnx("%s", text);
    im->problems++;
}

void skip(struct import *im, const struct list *list, struct entry *entry, const char *format, ...)
{
    char cause[CONTROL_ERROR_BYTES];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(cause, sizeof cause, format, arguments);
    va_end(arguments);
    report(im, "%s:%u: skipped '%.80s': %s", list->path, entry->line, entry->name, cause);
    entry->state = ENTRY_SKIPPED;
}

void plan_step(struct import *im, enum step_kind kind, struct step step)
{
    im->steps[kind].at = grown(im->steps[kind].at, im->steps[kind].count, sizeof step);
    im->steps[kind].at[im->steps[kind].count++] = step;
}

void plan_removal(struct import *im, enum step_kind kind, struct step step, const char *path, const char *defect)
{
    static const char *reported; /* the removals of one list come together */
    if (!im->prunes) {
        im->withheld++;
    } else if (!defect) {
        plan_step(im, kind, step);
    } else if (reported != path) {
        report(im, "%s: this list removes nothing, because %s", path, defect);
        reported = path;
    }
}

const char *imported_key_name(const struct step *step, char key[SHOAL_KEY_MAX + 1])
{
    snprintf(key, SHOAL_KEY_MAX + 1, CREDENTIAL_PREFIX "ssh/%s/%s", step->text, step->account->name);
    return key;
}

static void print_account(const struct entry *account, FILE *out)
{
    fprintf(out, "%s account %s: uid %u, gid %u, home ", account->id == NO_ID ? "create" : "update", account->name,
            account->site_id, account->gid);
    if (account->home[0])
        fprintf(out, "%s\n", account->home);
    else
        fprintf(out, ACCOUNT_HOMES "/%s\n", account->name);
}

static void print_step(const struct import *im, enum step_kind kind, const struct step *s, FILE *out)
{
    char key[SHOAL_KEY_MAX + 1], shown[DIGEST_TEXT_BYTES];
    switch (kind) {
    case STEP_RENAME_ACCOUNT:
        fprintf(out, "rename account %s to %s\n", s->account->old_name, s->account->name);
        break;
    case STEP_RENAME_GROUP:
        fprintf(out, "rename group %s to %s\n", s->group->old_name, s->group->name);
        break;
    case STEP_CLOSE:
        fprintf(out, "remove account %s\n", s->text);
        break;
    case STEP_REVOKE_KEY:
        fprintf(out, "remove key %s from %s\n", enrolment_show(imported_key_name(s, key), shown), s->account->name);
        break;
    case STEP_LEAVE:
        fprintf(out, "remove %s from group %s\n", s->account->name, s->text);
        break;
    case STEP_SITE_PATH:
        fprintf(out, "mount %s also at %s\n", im->homes, im->site_homes);
        break;
    case STEP_ACCOUNT:
        print_account(s->account, out);
        break;
    case STEP_GROUP:
        fprintf(out, "%s group %s: gid %u\n", s->group->id == NO_ID ? "create" : "update", s->group->name,
                s->group->site_id);
        break;
    case STEP_JOIN:
        fprintf(out, "add %s to group %s\n", s->account->name, s->group->name);
        break;
    default:
        fprintf(out, "add key %s to %s\n", enrolment_show(imported_key_name(s, key), shown), s->account->name);
    }
}

void plan_print(const struct import *im, FILE *out)
{
    for (enum step_kind kind = 0; kind < STEP_KINDS; kind++)
        for (size_t i = 0; i < im->steps[kind].count; i++)
            print_step(im, kind, &im->steps[kind].at[i], out);
}
