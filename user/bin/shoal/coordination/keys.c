/* The put command. */
#include "../shoal.h"

#include <errno.h>
#include <shoal/keys.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct put {
    bool ephemeral, sequence, append, literal;
    const char *key, *value;
    size_t bytes;
    char **program; /* of an ephemeral key: what it is there for */
};

static bool parse_put(char **argv, struct put *p)
{
    const struct cli_option put_options[] = {
        CLI_FLAG("ephemeral", 0, &p->ephemeral),
        CLI_FLAG("sequence", 0, &p->sequence),
        CLI_FLAG("append", 0, &p->append),
        CLI_FLAG("literal", 0, &p->literal),
        CLI_END,
    };
    if (!parse_words(argv + 1, put_options, CLI_OPTIONS_FIRST | CLI_SHORT_OPERANDS, 2, CLI_ANY))
        return false;
    p->key = parsed.operands[0];
    p->value = parsed.operands[1];
    if (!p->key[0] || (p->append && (p->ephemeral || p->sequence)))
        return false;
    if (!p->ephemeral)
        return parsed.count == 2;
    p->program = parsed.operands + 3;
    return parsed.count > 3 && strcmp(parsed.operands[2], "--") == 0;
}

static err_t put(const struct put *p, const struct shoal_session *session, char name[SHOAL_KEY_MAX + 1])
{
    size_t bytes = p->bytes;
    if (!p->sequence)
        return session
                   ? shoal_put_ephemeral(session, shoal_in_ms(30000), p->key, p->value, bytes, NULL)
                   : shoal_put(shoal_cluster(), shoal_in_ms(30000), p->key, p->value, bytes, SHOAL_ANY_REVISION, NULL);
    err_t err = shoal_put_sequence(shoal_cluster(), shoal_in_ms(30000), session, p->key, p->value, bytes, name, NULL);
    if (!err) {
        puts(name);
        fflush(stdout);
    }
    return err;
}

static int tell_put(const char *key, err_t err)
{
    if (err == E_TOO_LONG)
        return fail("a key has at most %u bytes, a value %u", SHOAL_KEY_MAX, SHOAL_LARGE_VALUE_MAX);
    if (err == E_NOT_SUPPORTED)
        return fail("%s: values above %u bytes need format level 3; run `upgrade finalize`", key, SHOAL_VALUE_MAX);
    if (err == E_FULL)
        return fail("%s: no space for keys: %s", key,
                    words_for_limit(err, "the cluster's tables are full, or an appended value is"));
    return err ? fail("%s: %s", key, words_for(err)) : 0;
}

static int tell_session(err_t err)
{
    return fail("no session: %s", words_for_limit(err, "the table of sessions is full"));
}

/* The key is there while the program runs. */
static int put_while(const struct put *p)
{
    struct shoal_session session;
    err_t err = shoal_session_open(shoal_cluster(), shoal_in_ms(30000), &session);
    if (err)
        return tell_session(err);
    char numbered[SHOAL_KEY_MAX + 1];
    int status = tell_put(p->key, put(p, &session, numbered));
    if (status == 0)
        status = run_while_key_exists(p->sequence ? numbered : p->key, p->program);
    err = shoal_session_close(&session, shoal_in_ms(30000));
    if (err && err != E_NO_SESSION)
        fail("%s: could not be removed: %s", p->key, words_for(err));
    return status;
}

/* Behind what is there. A session, so that it is done once however often it has to be sent. */
static int put_behind(const struct put *p)
{
    struct shoal_session session;
    size_t bytes = p->bytes;
    if (bytes > SHOAL_APPEND_MAX)
        return fail("at most %u bytes can be appended at once", SHOAL_APPEND_MAX);
    err_t err = shoal_session_open(shoal_cluster(), shoal_in_ms(30000), &session);
    if (err)
        return tell_session(err);
    int status = tell_put(p->key, shoal_append(&session, shoal_in_ms(30000), p->key, p->value, bytes, NULL));
    (void)shoal_session_close(&session, shoal_in_ms(30000)); /* else it ends with this process */
    return status;
}

/* A value of `-` stands for the standard input. One byte more than fits is read, so that the put refuses it. */
static bool read_value(struct put *p)
{
    p->bytes = strlen(p->value);
    if (p->literal || strcmp(p->value, "-") != 0)
        return true;
    char *input = malloc(SHOAL_LARGE_VALUE_MAX + 1);
    p->value = input;
    p->bytes = input ? fread(input, 1, SHOAL_LARGE_VALUE_MAX + 1, stdin) : 0;
    return input && !ferror(stdin);
}

int put_run(int argc, char **argv)
{
    struct put p = {0};
    if (!parse_put(argv, &p))
        return usage();
    if (!cluster_handle())
        return 1;
    if (!read_value(&p))
        return fail("cannot read the standard input: %s", strerror(errno));
    if (p.append)
        return put_behind(&p);
    char numbered[SHOAL_KEY_MAX + 1];
    return p.ephemeral ? put_while(&p) : tell_put(p.key, put(&p, NULL, numbered));
}
