/* A process that has stopped at a crash waits for the writer of its core file (abi/core.h).
 *
 * The writer has the right to capture processes. It is therefore the root of a tree of its own, where no program can
 * get its Process, and where the crashed program's memory limit does not apply. */
#include "process.h"

#include <abi/core.h>
#include <base/assert.h>
#include <base/format.h>
#include <base/try.h>
#include <os/log.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>

#define CLEAN_UP_MS 30000u /* for a writer whose process was killed */

static err_t prepare_writer(struct preparation *p, const struct child *c)
{
    const uint32_t rights = RIGHT_MANAGE | RIGHT_INFO | RIGHT_TRANSFER | RIGHT_DUP;
    const uint32_t ids[] = {c->pid, c->parent, c->group, c->session};
    char words[64] = "core";
    uint32_t bytes = sizeof "core", count = 1;
    for (; count <= sizeof ids / sizeof *ids; count++)
        bytes += (uint32_t)base_format(words + bytes, sizeof words - bytes, "%u", ids[count - 1]) + 1;
    TRY(words_append(p, words, bytes, count, 0));
    TRY(os_handle_dup(c->process, rights, &p->handles[STARTUP_EXTRA]));
    return os_handle_dup(os_startup_handle(STARTUP_SYSTEM), rights | RIGHT_LOG, &p->handles[STARTUP_SYSTEM]);
}

static err_t start_writer(struct child *c)
{
    struct image image;
    if (!bundle_image(CORE_PROGRAM, &image))
        return E_NO_ENTRY;
    struct child *writer = table_is_rationed() ? NULL : child_make(CORE_PROGRAM, 0, 0);
    if (!writer)
        return E_FULL;
    child_set_user(writer, c->user, false);
    writer->owned = false;
    err_t err = prepare_writer(writer->preparation, c);
    if (!err)
        err = child_start(writer, &image);
    if (err) {
        child_kill(writer, SIGNAL_KILL);
        return err;
    }
    writer->core_partner = c;
    c->core_partner = writer;
    return E_OK;
}

static void finish(const struct child *c)
{
    struct process_info info = {0};
    os_control(c->process, OP_PROCESS_INFO, (uint64_t)&info, 0, 0, 0);
    os_control(c->process, OP_PROCESS_KILL, info.code ? EXIT_FAULT : EXIT_KILLED,
               info.code ? info.code : c->crash_signal, 0, 0);
}

void crash_noticed(struct child *c, uint32_t signal)
{
    if (c->crash_signal)
        return;
    c->crash_signal = (uint8_t)signal;
    os_control(c->process, OP_PROCESS_ACTIONS, UINT64_MAX, 0, STOP_AT_CRASH, 0); /* only SIGKILL ends it early */
    const err_t err = start_writer(c);
    if (err) {
        os_log_error("process: cannot start the writer of core.%u: %s", c->pid, os_error_text(err));
        finish(c);
    }
}

void crash_partner_ended(struct child *ended)
{
    struct child *other = ended->core_partner;
    ASSERT(other->core_partner == ended);
    ended->core_partner = other->core_partner = NULL;
    if (ended->crash_signal) {
        os_control(other->process, OP_PROCESS_ALARM, os_deadline_ms(CLEAN_UP_MS), 0, 0, 0);
        return;
    }
    other->dumped = ended->cause == EXIT_EXITED && ended->code == 0;
    finish(other);
}
