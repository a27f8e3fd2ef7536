/* The `access` command: manages SSH keys, API tokens and the servers' own keys for the whole cluster. */
#include "access.h"
#include "connections/connection.h"
#include "credentials/certificate.h"
#include "credentials/enrolment.h"
#include "credentials/expiry.h"
#include "credentials/installed.h"
#include "credentials/pem_files.h"

#include <abi/node.h>
#include <cli/json.h>
#include <cli/options.h>
#include <control/events.h>
#include <err.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PEM_FILES_BYTES_MAX (1u << 20)
#define WARNING_DAYS        30u

static const char usage[] =
    "usage: access list [--json]                        list SSH keys and API tokens\n"
    "       access add-key NAME [--role ROLE] [KEY]     allow an SSH public key (default: read it from stdin)\n"
    "       access add-token NAME [--role ROLE]         create an API token and print it once\n"
    "       access dashboard [HOST[:PORT]]              print a link that signs you in to the dashboard\n"
    "       access revoke CREDENTIAL                    revoke one key or token, as `access list` shows it\n"
    "       access remove NAME                          revoke NAME's keys and tokens\n"
    "       access remove --stop NAME                   the same, and end its account's jobs and programs\n"
    "       access group ...                            manage groups; see `access group --help`\n"
    "       access site ...                             manage site ids; see `access site --help`\n"
    "       access import ...                           import the site's accounts; see `access import --help`\n"
    "       access mail ...                             mail about jobs; see `access mail --help`\n"
    "       access host-key                             print the SSH host key\n"
    "       access certificate                          print the certificate of the cluster's HTTPS authority\n"
    "       access set-names [NAME...]                  set further DNS names or addresses of every node's "
    "certificate\n"
    "       access restrict-authority SCOPE...          let the authority vouch only for these domains and networks\n"
    "       access restrict-authority --lift            let it vouch for every name again\n"
    "       access set-certificate                      use the PEM key and certificate on stdin for HTTPS\n"
    "       access reset-server-keys                    discard the host key and the certificates\n"
    "ROLE is user (the default), admin, or account, which gives NAME its own user id and a home in /data/home.\n"
    "An account can list, add and revoke its own keys and tokens, and needs no NAME or ROLE for that.\n";

struct arguments {
    struct identity who;
    bool as_json, stops;
    char rest[SECRET_BYTES]; /* the arguments after NAME, joined with spaces */
};

static struct control control;

/* For a result of enrolment.h. */
static void require(err_t error)
{
    if (error)
        errx(error == E_INVALID ? 2 : 1, "%s", control.error);
}

static void check(err_t error)
{
    if (error)
        errx(1, "%s", error == E_NOT_DELIVERED ? "this node has no quorum" : shoal_error_text(error));
}

/* Reads all of standard input, which is ASCII. It may have a byte order mark, also that of UTF-16. */
static const char *read_input(uint32_t bytes_max)
{
    static char *text; /* lasts as long as the command */
    text = calloc(1, bytes_max + 1);
    if (!text)
        errx(1, "out of memory");
    size_t used = 0;
    for (int c = getchar(); c != EOF; c = getchar()) {
        if (used == bytes_max)
            errx(2, "the input is longer than %u bytes", bytes_max);
        if (c != 0 && (used > 0 || c < 0x80))
            text[used++] = (char)c;
    }
    return text;
}

static void add_key(const struct arguments *arguments)
{
    char fingerprint[DIGEST_TEXT_BYTES];
    const char *line = arguments->rest[0] ? arguments->rest : read_input(SHOAL_VALUE_MAX);
    require(enrolment_add_key(&control, &arguments->who, line, fingerprint));
    ssh_key key = public_key_parse(line);
    if (key && public_key_is_short(key))
        warnx("warning: " SHORT_KEY_WARNING);
    ssh_key_free(key);
    printf("Added for %s (%s), beside any earlier keys: %s\n", arguments->who.name, role_name(arguments->who.role),
           fingerprint);
    if (arguments->who.account)
        printf("Log in with it as %s@HOST.\n", arguments->who.name);
}

static void add_token(const struct arguments *arguments)
{
    char token[DIGEST_TEXT_BYTES];
    require(enrolment_add_token(&control, &arguments->who, token));
    puts(token);
}

/* An admin's link gets the name of the session's key, so that `access remove` revokes it too. */
static struct identity session_admin(void)
{
    struct identity who = {.role = ROLE_ADMIN};
    char name[ACTOR_BYTES];
    const char *actor = getenv(ACTOR_VARIABLE);
    strlcpy(name, actor ? actor : ACTOR_CONSOLE, sizeof name);
    char *at = strrchr(name, '@');
    if (at)
        *at = 0;
    require(enrolment_set_name(&control, name, &who));
    return who;
}

static void print_link(const struct arguments *arguments)
{
    char token[DIGEST_TEXT_BYTES], host[64] = "";
    const struct identity who = arguments->who.account ? arguments->who : session_admin();
    const char *connection = getenv("SSH_CONNECTION");
    if (strpbrk(arguments->rest, " /#?"))
        errx(2, "'%s' is not HOST or HOST:PORT", arguments->rest);
    if (!connection || sscanf(connection, "%*s %*s %63s", host) != 1)
        gethostname(host, sizeof host - 1);
    require(enrolment_add_link(&control, &who, token));
    printf("https://%s/#token=%s\n", arguments->rest[0] ? arguments->rest : host, token);
}

static void revoke_one(const struct arguments *arguments)
{
    if (!arguments->rest[0])
        errx(2, "name a credential, as the last column of `access list` shows it");
    require(enrolment_revoke(&control, &arguments->who, arguments->rest));
}

static void show_credential(const struct identity *who, const char *credential, void *context)
{
    printf("%-20s %-7s %s\n", who->name, role_name(who->role), credential);
}

static void list(const struct arguments *arguments)
{
    if (!arguments->as_json)
        printf("%-20s %-7s %s\n", "NAME", "ROLE", "CREDENTIAL");
    require(arguments->as_json ? enrolment_write(&control, &arguments->who, &(struct json){.out = stdout})
                               : enrolment_each(&control, &arguments->who, show_credential, NULL));
}

static void delete_key(const char *key)
{
    err_t error = shoal_delete(shoal_cluster(), shoal_in_ms(CLUSTER_LIMIT_MS), key, SHOAL_ANY_REVISION);
    check(error == E_NOT_FOUND ? E_OK : error);
}

static void print_warning(void *unused, const char *text)
{
    warnx("%s", text);
}

static void remove_name(const struct arguments *arguments)
{
    control.warn = print_warning;
    require(enrolment_remove(&control, arguments->who.name, arguments->stops));
}

static void print_host_key(const struct arguments *arguments)
{
    ssh_key key;
    char *base64;
    if (host_key_obtain(&key) != SECRET_STORED || ssh_pki_export_pubkey_base64(key, &base64) != SSH_OK)
        errx(1, "cannot create the host key; see `log access`");
    printf("ssh-ed25519 %s\n", base64);
    free(base64);
    ssh_key_free(key);
}

static void print_certificate(const struct arguments *arguments)
{
    char pem[SECRET_BYTES];
    if (enrolment_begin(&control) != E_OK) {
        if (secret_read(PUBLIC_AUTHORITY, pem) != E_OK)
            errx(1, "there is no certificate yet; the first HTTPS connection creates it");
        fputs(pem, stdout);
        return;
    }
    const char *public_part = authority_obtain(pem) == SECRET_STORED ? strstr(pem, "-----BEGIN CERTIFICATE") : NULL;
    if (!public_part)
        errx(1, "cannot create the certificate; see `log access`");
    fputs(public_part, stdout);
}

/* An expired certificate further up may do no harm, because clients can know another path to their authority. */
static void check_expiry(const struct certificate *certificate)
{
    char text[EXPIRY_TEXT_BYTES];
    if (expiry_describe(certificate, false, 0, text))
        errx(2, "%s by this node's clock; nothing was changed", text);
    if (expiry_describe(certificate, false, WARNING_DAYS, text))
        warnx("%s", text);
    if (expiry_describe(certificate, true, WARNING_DAYS, text))
        warnx("%s", text);
}

static void set_certificate(const struct arguments *arguments)
{
    static struct certificate certificate;
    char *pem = pem_files_tidy(read_input(PEM_FILES_BYTES_MAX));
    if (!pem || !certificate_parse(pem, &certificate))
        errx(2, "expected an unencrypted ECDSA or RSA private key and its certificate, in PEM format");
    check_expiry(&certificate);
    require(installed_store(&control, pem));
    free(pem);
    puts("Stored. New connections to all nodes use it.");
}

static void read_list(const char *key, char list[SECRET_BYTES])
{
    const err_t error = secret_read(key, list);
    check(error == E_NOT_FOUND ? E_OK : error);
}

static void join_names(char **words, char list[TLS_NAMES_BYTES_MAX + 1])
{
    list[0] = 0;
    for (size_t i = 0; words[i]; i++) {
        strlcat(list, i ? " " : "", TLS_NAMES_BYTES_MAX + 1);
        if (i == TLS_NAMES_MAX || strlcat(list, words[i], TLS_NAMES_BYTES_MAX + 1) > TLS_NAMES_BYTES_MAX)
            errx(2, "a certificate takes at most %u names of %u bytes in all", TLS_NAMES_MAX, TLS_NAMES_BYTES_MAX);
    }
}

static void store_list(const char *key, const char *list)
{
    check(shoal_put(shoal_cluster(), shoal_in_ms(CLUSTER_LIMIT_MS), key, list, strlen(list), SHOAL_ANY_REVISION, NULL));
}

static void reset_server_keys(const struct arguments *arguments)
{
    delete_key(SECRET_HOST_KEY);
    delete_key(SECRET_AUTHORITY);
    delete_key(PUBLIC_AUTHORITY);
    delete_key(SECRET_TLS_KEY);
    require(installed_remove(&control));
}

static bool read_role(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    struct identity *who = option->context;
    who->role = role_parse(value);
    return who->role != ROLE_NONE || cli_fail(p, "--role takes user, account or admin");
}

static struct cli_parser parse_or_exit(const struct cli_option *options, char **words)
{
    struct cli_parser p = {.max = CLI_ANY};
    if (!cli_parse(&p, options, words))
        errx(2, "%s; see `access --help`", p.error);
    return p;
}

/* Without names it removes them all. */
static void set_names(char **words)
{
    char list[TLS_NAMES_BYTES_MAX + 1], scope[SECRET_BYTES];
    char **names = parse_or_exit(NULL, words).operands;
    require(enrolment_begin(&control));
    read_list(SECRET_TLS_SCOPE, scope);
    for (char **name = names; *name; name++) {
        if (!certificate_name_is_valid(*name))
            errx(2, "'%s' is neither a DNS name such as shoal.example.org or *.example.org, nor an IPv4 address",
                 *name);
        if (!scope_permits(scope, *name))
            errx(2, "'%s' is outside the authority's scope (%s); widen that with `access restrict-authority` first",
                 *name, scope);
    }
    join_names(names, list);
    store_list(SECRET_TLS_NAMES, list);
    printf("The certificates now have %s%s.\n", list[0] ? "these added names: " : "no added names", list);
}

static void check_names_within(const char *scope)
{
    char names[SECRET_BYTES];
    read_list(SECRET_TLS_NAMES, names);
    for (char *rest, *name = strtok_r(names, " ", &rest); name; name = strtok_r(NULL, " ", &rest))
        if (!scope_permits(scope, name))
            errx(2, "the added name '%s' is outside this scope; include it, or remove it with `access set-names`",
                 name);
}

static void warn_of_own_names(const char *scope)
{
    struct certificate_basis basis;
    char address[ADDRESS_TEXT_BYTES];
    certificate_basis_read(&basis);
    if (!scope_permits(scope, basis.host))
        warnx("this node's certificate leaves out its name %s, which is outside the scope", basis.host);
    if (basis.address && !scope_permits(scope, address_text(basis.address, address)))
        warnx("this node's certificate leaves out its address %s, which is outside the scope", address);
}

static void restrict_authority(char **words)
{
    char scope[TLS_NAMES_BYTES_MAX + 1], pem[SECRET_BYTES];
    bool lifts = false;
    const struct cli_option access_restrict_options[] = {CLI_FLAG("lift", 0, &lifts), CLI_END};
    char **entries = parse_or_exit(access_restrict_options, words).operands;
    require(enrolment_begin(&control));
    if (lifts == (entries[0] != NULL))
        errx(2, "give either the cluster's DNS domains and IPv4 networks, or --lift");
    for (char **entry = entries; *entry; entry++)
        if (!scope_entry_is_valid(*entry))
            errx(2, "'%s' is neither a DNS domain such as shoal.example.org, nor an IPv4 network such as 10.0.8.0/24",
                 *entry);
    join_names(entries, scope);
    check_names_within(scope);
    if (lifts) {
        delete_key(SECRET_TLS_SCOPE);
    } else {
        require(enrolment_require_finalized(&control));
        store_list(SECRET_TLS_SCOPE, scope);
    }
    if (authority_obtain(pem) != SECRET_STORED)
        errx(1, "cannot create the certificate; see `log access`");
    warn_of_own_names(scope);
    printf("The authority now vouches for %s%s.\n", lifts ? "every name" : "localhost, 127.0.0.1 and: ", scope);
    puts("Wherever its certificate was imported, replace that with the output of `access certificate`.");
}

static bool begins_key(const char *word)
{
    return strchr(word, ' ') || ssh_key_type_from_name(word) != SSH_KEYTYPE_UNKNOWN;
}

static void parse_arguments(char **argv, bool takes_name, struct arguments *arguments)
{
    const struct cli_option access_options[] = {
        CLI_CALL("role", 0, CLI_VALUE, read_role, &arguments->who),
        CLI_FLAG("json", 0, &arguments->as_json),
        CLI_FLAG("stop", 0, &arguments->stops),
        CLI_END,
    };
    char **words = parse_or_exit(access_options, argv).operands;
    if (*words && takes_name && !(arguments->who.account && begins_key(*words)))
        require(enrolment_set_name(&control, *words++, &arguments->who));
    for (; *words; words++) {
        strlcat(arguments->rest, arguments->rest[0] ? " " : "", sizeof arguments->rest);
        strlcat(arguments->rest, *words, sizeof arguments->rest);
    }
}

int manage_main(int argc, char **argv)
{
    static const struct {
        const char *name;
        void (*run)(const struct arguments *arguments);
        bool takes_name, takes_more, serves_accounts;
    } commands[] = {
        {"list", list, false, false, true},
        {"add-key", add_key, true, true, true},
        {"add-token", add_token, true, false, true},
        {"dashboard", print_link, false, true, true},
        {"revoke", revoke_one, false, true, true},
        {"remove", remove_name, true, false, false},
        {"host-key", print_host_key, false, false, false},
        {"certificate", print_certificate, false, false, false},
        {"set-certificate", set_certificate, false, false, false},
        {"reset-server-keys", reset_server_keys, false, false, false},
    };
    static struct arguments arguments = {.who.role = ROLE_USER};
    control_open(&control, shoal_cluster(), DEADLINE_NEVER);
    if (argc == 1 && strcmp(argv[0], "--help") == 0)
        return fputs(usage, stdout) == EOF;
    const bool sets_names = argc > 0 && strcmp(argv[0], "set-names") == 0;
    if (sets_names || (argc > 0 && strcmp(argv[0], "restrict-authority") == 0)) {
        if (sets_names)
            set_names(argv + 1);
        else
            restrict_authority(argv + 1);
        control_event_report_command(0, argc + 1, argv - 1);
        return 0;
    }
    for (size_t i = 0; argc > 0 && i < COUNT_OF(commands); i++) {
        if (strcmp(argv[0], commands[i].name) != 0)
            continue;
        const err_t refusal =
            commands[i].serves_accounts ? enrolment_begin_as(&control, &arguments.who) : enrolment_begin(&control);
        parse_arguments(argv + 1, commands[i].takes_name, &arguments);
        if ((commands[i].takes_name && !arguments.who.name[0]) || (arguments.rest[0] && !commands[i].takes_more) ||
            (arguments.as_json && commands[i].run != list) || (arguments.stops && commands[i].run != remove_name))
            break;
        if (commands[i].run != print_certificate)
            require(refusal);
        commands[i].run(&arguments);
        if (commands[i].run != list && commands[i].run != print_host_key && commands[i].run != print_certificate)
            control_event_report_command(0, argc + 1, argv - 1);
        return fflush(stdout) != 0;
    }
    fputs(usage, stderr);
    return 2;
}
