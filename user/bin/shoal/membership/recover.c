/* raft recover, raft wipe, raft moved: what is so, what may be lost, consent, and then the act. */
#include "../shoal.h"
#include "recover_data.h"
#include "wipe_all.h"

#include <idl/cluster.h>
#include <os/service.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

struct by_hand {
    const char *word;
    uint32_t look, act; /* enum recover_act of the kernel: op recover of abi/idl/cluster.msg */
    const char *consent, *warning, *done;
};

static const struct by_hand kinds[] = {
    {"recover", 0, 1, "--yes-lose-data",
     "What may be lost: acknowledged writes that only the lost voters have.\n"
     "Make sure that those voters are off and never return with their disks; their writes are not merged.\n"
     "If /data has no quorum without the lost voters, their stores are abandoned, with the writes that only they "
     "have.\n"
     "All sessions, locks and registered names end. Fencing tokens keep rising. No other node's disk is changed.\n",
     "A new epoch begins: `raft` shows it. The other nodes join after `raft wipe --all` on any one of them.\n"},
    {"wipe", 2, 3, "--yes-lose-data",
     "It then restarts, which ends all its programs, and joins a cluster that has a leader as a learner.\n"
     "Entries that only this log has are lost. If a majority of the voters is lost, check `raft recover` first:\n"
     "this may be the newest log.\n",
     "The log is wiped. This machine now restarts and joins the cluster that it finds.\n"},
    {"moved", 4, 5, "--yes-not-copied",
     "This machine takes over that node's number, tables and vote.\n"
     "The other machine must stay off while it has a copy of this log: the two could commit conflicting entries\n"
     "and lose acknowledged writes. With a blank disk it joins as a new node.\n",
     "This machine has taken over the log; see `status`.\n"}};

static const struct by_hand *kind_of(const char *word)
{
    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        if (strcmp(word, kinds[i].word) == 0)
            return &kinds[i];
    }
    return NULL;
}

/* Shows what the kernel says; 0: it may be done, or is. */
static int ask(handle_t cluster, uint32_t act, const char *consent, bool show)
{
    static char text[CLUSTER_RECOVER_TEXT_MAX];
    uint32_t refused, length;
    err_t err = cluster_recover(cluster, soon(), act, consent, &refused, text, sizeof text, &length);
    if (err == E_INVALID)
        return fail("'%s' is not the name of this cluster: nothing was done", consent);
    if (err)
        return fail("%s", words_for(err));
    if (show || refused)
        fwrite(text, 1, length, stdout);
    return refused != 0;
}

/* What was typed, without the end of the line. NULL: there is nobody to ask. */
static const char *typed_name(void)
{
    static char line[64];
    if (!isatty(STDIN_FILENO))
        return NULL;
    printf("Type the cluster's name to continue, or anything else to cancel: ");
    fflush(stdout);
    if (!fgets(line, sizeof line, stdin))
        return "";
    line[strcspn(line, "\r\n")] = 0;
    return line;
}

int raft_by_hand_run(int argc, char **argv)
{
    const struct by_hand *kind = kind_of(argv[1]);
    const char *given = NULL;
    const struct cli_option raft_options[] = {CLI_TEXT("yes-lose-data", 0, &given), CLI_END};
    const struct cli_option raft_moved_options[] = {CLI_TEXT("yes-not-copied", 0, &given), CLI_END};
    bool takes_all = false, needs_later_epoch = false;
    const struct cli_option raft_wipe_options[] = {CLI_TEXT("yes-lose-data", 0, &given), CLI_FLAG("all", 0, &takes_all),
                                                   CLI_FLAG("if-superseded", 0, &needs_later_epoch), CLI_END};
    const struct cli_option *const options[] = {raft_options, raft_wipe_options, raft_moved_options};
    if (!kind || !parse_words(argv + 2, options[kind - kinds], 0, 0, 0))
        return usage();
    handle_t cluster = cluster_handle();
    if (!cluster || ((takes_all || needs_later_epoch) && !wipe_is_due()) || ask(cluster, kind->look, "", true) != 0)
        return 1;
    fputs(kind->warning, stdout);
    if (takes_all)
        puts("The same happens on every other node that has stopped for the later epoch.");
    const char *consent = given ? given : typed_name();
    if (!consent)
        return fail("no terminal to confirm on; use `raft %s %s CLUSTER`: nothing was done", kind->word, kind->consent);
    if (!consent[0])
        return fail("nothing was typed: nothing was done");
    if (takes_all && wipe_other_nodes(consent))
        return 1;
    struct node_set lost;
    bool recovers = kind == kind_of("recover");
    if (recovers)
        data_note_lost(&lost);
    if (ask(cluster, kind->act, consent, false) != 0)
        return 1;
    printf("%s", kind->done);
    fflush(stdout);
    if (recovers)
        data_recover(&lost);
    return 0;
}
