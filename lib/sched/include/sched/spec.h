/* A job's specification: its stored format, and how flags and job files describe it.
 *
 * The format is fixed fields followed by tagged items. It grows only by new tags and new SCHED_NUMBERS, which older
 * releases skip. sched_spec_level() keeps such a specification out of a cluster that may still run one of them.
 *
 * A *small* specification fits one message and one record. <sched/large.h> has the limits of the others. */
#pragma once

#include <abi/queue.h>
#include <base/levels.h>

#define SCHED_ITEMS_MAX      3200u /* of a small specification; the rest of JOB_SPEC_MAX is for the other fields */
#define SCHED_HASH_CHARS     64u
#define SCHED_RETRIES_UNSET  UINT32_MAX
#define SCHED_LINE_MAX       4096u /* bytes of a line of --each */
#define SCHED_GRACE_MS       5000u
#define SCHED_HEALTH_WAIT_MS 60000u
#define SCHED_MEMBERS_MAX    64u /* of a job that a user submits; see sched_has_members() */

#define SCHED_LEVEL_UNKNOWN UINT32_MAX /* the format level of an item that this release does not know */

/* The strings of a specification. Each is stored as its tag, its text and a zero byte. */
enum sched_tag {
    SCHED_NAME = 'n',
    SCHED_ARG = 'a',
    SCHED_FILE_ARG = 'A', /* an argument that is the path of the input with this name */
    SCHED_FILE = 'f',     /* in a draft, a path; submitted, the SHA-256 in hex followed by the name */
    SCHED_ENV = 'e',
    SCHED_DIRECTORY = 'd', /* the submitter's; an image's own goes first */
    SCHED_REQUIRE = 'r',   /* KEY, KEY=VALUE or KEY!=VALUE; see also <sched/node_ranges.h> */
    SCHED_AVOID = 'v',     /* a job name */
    SCHED_AFTER = 'w',     /* in a draft, a job name or id; submitted, an id */
    /* From SCHED_LEVEL_HISTORY on: */
    SCHED_AFTER_ANY = 'W', /* as SCHED_AFTER, whatever the outcome */
    SCHED_IMAGE = 'i',     /* in a draft, a name; submitted, the SHA-256 in hex followed by the name */
    SCHED_LIST = 'l',      /* the lines of --each: in a draft, a path; submitted, the name of an input */
    SCHED_PATH = 'p',      /* an absolute path at which tasks see the input that has its last name */
    SCHED_HEALTH = 'h',    /* a command line, or SCHED_NONE */
    SCHED_CRON = 'c',
    /* From LEVEL_RECOVERY on: */
    SCHED_ENV_FILE = 'E', /* in a draft, a path; submitted, the name of an input with a zero byte after each variable */
    SCHED_STDIN = 'I',    /* these three are patterns of <jobs/pattern.h>, which are absolute once submitted */
    SCHED_STDOUT = 'O',
    SCHED_STDERR = 'R',
    SCHED_TITLE = 'T',
    SCHED_NOTE = 'N',           /* KEY=VALUE, for the tools that submit and list jobs */
    SCHED_INDICES = 'X',        /* see <sched/indices.h> */
    SCHED_CALLER = 'P',         /* of an interactive allocation: the id of the process with which it ends */
    SCHED_GIVEN_DIRECTORY = 'D' /* of --directory: SCHED_SCRATCH or a path, which is absolute once submitted */
};

/* The tags for queueing, from LEVEL_RECOVERY on. The first three are as SCHED_AFTER. */
enum {
    SCHED_AFTER_START = 's',
    SCHED_AFTER_FAILURE = 'x',
    SCHED_AFTER_RANK = 'k', /* each rank waits for the success of its partner; see depend.c */
    SCHED_BEGIN = 'b',      /* only in a draft; it becomes `begin_s` */
    SCHED_PARTITION = 'q',  /* from LEVEL_RANK_SETTINGS on, also several, with commas */
    /* From LEVEL_RANK_SETTINGS on: */
    SCHED_END_BY = 'z', /* only in a draft; it becomes `deadline_s` */
    SCHED_RANKS = 'o',  /* see <sched/ranks.h> */
    SCHED_KNOWN = 'K'   /* see <sched/dependency.h> */
};

/* From LEVEL_CONTAINERS on; see <sched/container.h>. */
enum { SCHED_VOLUME = 'V', SCHED_PORT = 'L' };

/* From LEVEL_PLANNING on: NAME[:COUNT], or several with commas. */
enum { SCHED_LICENSES = 'C' };

/* From LEVEL_MANY_NODES on: the nodes above NODES_MAX that belong to `preferred`; see <sched/node_ranges.h>. */
enum { SCHED_PREFERRED = 'H' };

/* From LEVEL_MAIL on: who gets mail instead of the owner; see <sched/mail.h>. */
enum { SCHED_MAIL_USERS = 'M' };

static inline bool sched_tag_is_dependency(char tag)
{
    return tag == SCHED_AFTER || tag == SCHED_AFTER_ANY || tag == SCHED_AFTER_START || tag == SCHED_AFTER_FAILURE ||
           tag == SCHED_AFTER_RANK;
}

enum sched_hold { SCHED_HOLD_NONE, SCHED_HOLD_OWNER, SCHED_HOLD_ADMIN };

#define SCHED_SCRATCH "scratch"
#define SCHED_NONE    "none"
/* The note that names the Slurm command that has submitted a job. Its tasks get SLURM_JOB_ID and the like. */
#define SCHED_NOTE_SLURM "slurm"
/* With this note, `scratch_mib` is reserved but is no limit, as Slurm's --tmp. */
#define SCHED_NOTE_TMP "slurm-tmp"

/* With this note, a job of sbatch may be requeued although it has SCHED_RERUN_NO. */
#define SCHED_NOTE_PROTECTED "protected"

/* Optional numbers: NUMBER(key, member, format level). Each that is not 0 is stored ahead of the items,
 * as an item with the tag '#', the key and decimal digits. */
#define SCHED_NUMBERS(NUMBER)                                                                                          \
    NUMBER('a', agents_secret, LEVEL_STEP_AGENTS)                                                                      \
    NUMBER('l', mail_types, LEVEL_MAIL)                                                                                \
    NUMBER('z', scratch_mib, LEVEL_KEPT_SPECS)                                                                         \
    NUMBER('j', min_nodes, LEVEL_JOB_RANGES)                                                                           \
    NUMBER('J', max_nodes, LEVEL_JOB_RANGES)                                                                           \
    NUMBER('y', min_timeout_s, LEVEL_JOB_RANGES)                                                                       \
    NUMBER('S', stop_signal, LEVEL_CONTAINERS)                                                                         \
    NUMBER('i', health_interval_ms, LEVEL_CONTAINERS)                                                                  \
    NUMBER('T', health_timeout_ms, LEVEL_CONTAINERS)                                                                   \
    NUMBER('F', health_retries, LEVEL_CONTAINERS)                                                                      \
    NUMBER('I', from_image, LEVEL_CONTAINERS)                                                                          \
    NUMBER('e', after_either, LEVEL_RANK_SETTINGS)                                                                     \
    NUMBER('d', deadline_s, LEVEL_RANK_SETTINGS)                                                                       \
    NUMBER('D', missed_deadline_s, LEVEL_RANK_SETTINGS)                                                                \
    NUMBER('n', nice, LEVEL_RANK_SETTINGS)                                                                             \
    NUMBER('H', hold, LEVEL_RECOVERY)                                                                                  \
    NUMBER('b', begin_s, LEVEL_RECOVERY)                                                                               \
    NUMBER('s', singleton, LEVEL_RECOVERY)                                                                             \
    NUMBER('w', warn_ms, LEVEL_RECOVERY)                                                                               \
    NUMBER('W', warn_signal, LEVEL_RECOVERY)                                                                           \
    NUMBER('t', warn_target, LEVEL_RECOVERY)                                                                           \
    NUMBER('g', grace_ms, SCHED_LEVEL_HISTORY)                                                                         \
    NUMBER('h', health_wait_ms, SCHED_LEVEL_HISTORY)                                                                   \
    NUMBER('r', max_running, SCHED_LEVEL_HISTORY)                                                                      \
    NUMBER('f', max_fails, SCHED_LEVEL_HISTORY)                                                                        \
    NUMBER('o', overlap, SCHED_LEVEL_HISTORY)                                                                          \
    NUMBER('v', version, SCHED_LEVEL_HISTORY)                                                                          \
    NUMBER('m', mpi, SCHED_LEVEL_HISTORY)                                                                              \
    NUMBER('A', append, LEVEL_RECOVERY)                                                                                \
    NUMBER('N', allocation, LEVEL_RECOVERY)                                                                            \
    NUMBER('X', exclusive, LEVEL_RECOVERY)                                                                             \
    NUMBER('R', rerun_lost, LEVEL_RECOVERY)                                                                            \
    NUMBER('M', movable, SCHED_LEVEL_HISTORY)                                                                          \
    NUMBER('c', checkpoint_ms, SCHED_LEVEL_HISTORY)                                                                    \
    NUMBER('u', undo, LEVEL_RECOVERY)

/* May a service's task and its replacement run at the same time? Jobs of release 0.2 have UNSET, which means no. */
enum sched_overlap { SCHED_OVERLAP_UNSET, SCHED_OVERLAP_YES, SCHED_OVERLAP_NO };

/* Whether a lost task's changes to /data are taken back. AUTO: unless something outside the task can depend on them. */
enum sched_undo { SCHED_UNDO_AUTO, SCHED_UNDO_ALWAYS, SCHED_UNDO_NEVER };

/* Whether a lost attempt is repeated under the restart policy `never`. FRESH: only on the files that it first found.
 * Release 0.8 has stored every yes as FRESH, which outside sbatch means ASKED. */
enum sched_rerun { SCHED_RERUN_NO, SCHED_RERUN_FRESH, SCHED_RERUN_ASKED };

/* Where the items with each tag are, so that a search skips the long lists of others. */
struct sched_item_index {
    const char *items; /* it applies only to these */
    uint32_t first[UINT8_MAX + 1], end[UINT8_MAX + 1];
};

struct sched_spec {
    uint64_t token;        /* identifies one submission across retries */
    uint64_t memory_bytes; /* 0: no limit */
    uint64_t timeout_ms;   /* of one attempt; 0: none */
    uint64_t preferred;    /* bit n-1: node n stores the job's input */
    uint32_t count;
    uint32_t millicores; /* 0: no limit */
    uint32_t retries;
    uint32_t per_node; /* 0: no limit */
    int32_t priority;
    uint8_t restart; /* enum job_restart */
    bool pack;
    bool named;                        /* the user chose the name, so no other unfinished job may have it */
    uint32_t classes;                  /* with `prefix`: the submitter's permissions */
    uint32_t grace_ms, health_wait_ms; /* 0: the default */
    uint32_t max_running, max_fails;   /* 0: no limit */
    uint32_t overlap;                  /* enum sched_overlap */
    uint32_t version;                  /* set by the scheduler at an update */
    uint32_t mpi;                      /* 1: the ranks start, fail and restart together */
    uint32_t agents_secret;            /* by which its MPI ranks find their agents; old jobs may have 0 */
    uint32_t movable;                  /* 1: its tasks can be saved, and continue elsewhere */
    uint32_t checkpoint_ms;            /* 0: they are saved only to move */
    uint32_t undo;                     /* enum sched_undo */
    uint32_t hold;                     /* enum sched_hold */
    uint32_t begin_s;                  /* Unix time before which no task starts */
    uint32_t deadline_s;               /* Unix time by which its tasks must be able to end */
    uint32_t missed_deadline_s;        /* the scheduler moves `deadline_s` here when they no longer can */
    uint32_t nice;                     /* an int32_t; at the same priority, lower goes first */
    uint32_t after_either;             /* 1: one of its dependencies is enough */
    uint32_t singleton;                /* 1: it waits for its owner's earlier jobs of the same name */
    uint32_t warn_ms, warn_signal;     /* a task gets the signal this long before its time limit */
    uint32_t warn_target;              /* enum job_signal_target */
    uint32_t allocation;               /* 1, with `mpi`: ranks hold nodes for steps; only rank 0 runs the command */
    uint32_t min_nodes, max_nodes;     /* of an allocation whose `count` the scheduler chooses; 0: it is fixed */
    uint32_t min_timeout_s;            /* down to which the time limit may be lowered; 0: it is fixed */
    uint32_t exclusive;                /* 1: a task has its node to itself */
    uint32_t append;                   /* 1: the files of SCHED_STDOUT and SCHED_STDERR are not emptied */
    uint32_t rerun_lost;               /* enum sched_rerun */
    uint32_t scratch_mib;              /* the limit of a task's scratch directory and layer; 0: the node's default */
    uint32_t stop_signal;              /* 0: SIGTERM */
    uint32_t health_interval_ms;       /* this and the next two: 0 is the default */
    uint32_t health_timeout_ms, health_retries;
    uint32_t from_image; /* a bit for each setting that the image has supplied */
    uint32_t mail_types; /* enum mail_type */
    uint32_t items_bytes;
    const char *prefix, *items;
    const struct sched_item_index *index; /* may be NULL */
};

/* Whether its tasks are *members*: each holds one of its nodes, and all are saved together and go back together. */
static inline bool sched_has_members(const struct sched_spec *spec)
{
    return spec->allocation && spec->mpi && spec->movable;
}

/* 0: it has none. */
static inline uint32_t sched_deadline_s(const struct sched_spec *spec)
{
    return spec->deadline_s ? spec->deadline_s : spec->missed_deadline_s;
}

/* The Unix time at which its tasks reach their time limit at the latest. 0: there is none. */
static inline uint32_t sched_cutoff_s(const struct sched_spec *spec)
{
    return spec->min_timeout_s ? sched_deadline_s(spec) : 0;
}

/* Returns the size, or 0 if it is not small. */
uint32_t sched_spec_encode(const struct sched_spec *spec, uint8_t to[JOB_SPEC_MAX]);
/* The result points into `from`. False: malformed, or of a newer format. */
bool sched_spec_decode(const void *from, uint32_t bytes, struct sched_spec *spec_out);
/* The lowest format level at which every node understands it, but at least LEVEL_PREVIOUS_RELEASE. */
uint32_t sched_spec_level(const struct sched_spec *spec);

/* The text of the item after `item` (NULL: the first) that has this tag (0: any). NULL: no more. */
const char *sched_item_next(const struct sched_spec *spec, char tag, const char *item);
#define SCHED_EACH_ITEM(item, spec, tag) for (const char *item = NULL; (item = sched_item_next(spec, tag, item));)

static inline char sched_item_tag(const char *item)
{
    return item[-1];
}

/* Whether both have the same items with this tag, in the same order. */
bool sched_same_items(const struct sched_spec *a, const struct sched_spec *b, char tag);
bool sched_spec_has_dependency(const struct sched_spec *spec);
/* The command as a shell would need it, truncated to fit. */
void sched_spec_command(const struct sched_spec *spec, char *to, uint32_t capacity);
/* Whether it is a job of sbatch with --no-requeue, or another of Slurm's commands that cannot be requeued. */
bool sched_spec_forbids_requeue(const struct sched_spec *spec);
/* The value of a note. NULL: it has none with this key. */
const char *sched_spec_note(const struct sched_spec *spec, const char *key);
/* That of --directory, or else the submitter's in /data. NULL: it has neither. */
const char *sched_spec_directory(const struct sched_spec *spec);
/* The command line of its health check. NULL: it has none. */
const char *sched_spec_health(const struct sched_spec *spec);
const char *sched_restart_text(uint32_t restart);
const char *sched_undo_text(uint32_t undo);
/* The id that a word names, or 0 if it is not a number. */
uint64_t sched_job_id(const char *word);
/* Length of the leading run of characters that job names and labels may contain. */
uint32_t sched_name_span(const char *text);
/* A time such as 500ms, 30s, 2h, 01:30:00 or 2-12:00:00. Without a unit it is in seconds. */
bool sched_read_time(const char *text, uint64_t *ms_out);
/* `now`, +TIME, @UNIX_TIME, or [YYYY-MM-DDT]HH:MM[:SS] or YYYY-MM-DD in UTC. A time of day means its next occurrence.
 */
bool sched_read_begin(const char *text, uint64_t now_s, uint32_t *begin_s_out);
/* Of a name such as TERM or sigusr1; 0: unknown. */
uint32_t sched_signal_number(const char *name);
const char *sched_signal_name(uint32_t number);
const char *sched_signal_target_text(uint32_t target);
bool sched_read_signal_target(const char *text, uint32_t *target_out);
/* The first minute after `after_s` that a cron expression matches, in Unix time. 0: it is invalid or never matches. */
uint64_t sched_cron_next(const char *expression, uint64_t after_s);

struct sched_heap {
    void *(*allocate)(size_t bytes); /* may return NULL */
    void (*release)(void *block);
};

/* A specification being built. Functions that return false have set `error`. It can become large only if it has a
 * heap, and then needs sched_draft_free(). Adding an item leaves pointers to the others readable. */
struct sched_draft {
    struct sched_spec spec;
    __uint128_t given; /* bit per option */
    uint32_t inherits_env;
    bool drops_volumes; /* an update keeps none of the job's */
    const char *script; /* not NULL: the program's content. The first SCHED_ARG only names it */
    size_t script_bytes;
    /* May be NULL. Returns the volume as it is to be stored, which is `text` or `buffer`. */
    const char *(*rename_volume)(const char *text, char *buffer, size_t capacity);
    struct sched_heap heap;
    struct sched_block *blocks; /* the first has the items once they have outgrown `items` */
    char items[SCHED_ITEMS_MAX];
    char error[JOB_TEXT_MAX + 1];
};

void sched_draft_init(struct sched_draft *d);
void sched_draft_free(struct sched_draft *d);
/* Replaces the specification of an initialized draft. */
bool sched_draft_copy(struct sched_draft *d, const struct sched_spec *spec);
/* Adds an item of this length, whose text the caller writes. NULL: `error` is set. */
char *sched_draft_append(struct sched_draft *d, char tag, size_t length);
bool sched_draft_fail(struct sched_draft *d, const char *format, ...) __attribute__((format(printf, 2, 3)));
bool sched_draft_add(struct sched_draft *d, char tag, const char *text);
void sched_draft_remove(struct sched_draft *d, const char *item);
void sched_draft_remove_all(struct sched_draft *d, char tag);
/* One option, named as in a job file: the flag without its dashes. */
bool sched_draft_option(struct sched_draft *d, const char *key, const char *value);
/* What a valid value looks like, in words. NULL: there is no such option. */
const char *sched_option_expects(const char *key);
/* Whether the option was given. */
bool sched_draft_has(const struct sched_draft *d, const char *key);
/* Checks the options against each other. */
bool sched_draft_check(struct sched_draft *d);
/* A command line. It is split into words, or given to `sh -c` if it uses shell syntax other than quotes. */
bool sched_draft_command(struct sched_draft *d, const char *line);
/* A job file. Modifies `text`, which needs one spare byte at its end. *line_out: where the error is; 0: on no line. */
bool sched_draft_file(struct sched_draft *d, char *text, uint32_t bytes, uint32_t *line_out);
