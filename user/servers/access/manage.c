/* The `access` command: manages SSH keys, API tokens and the servers' own keys for the whole cluster. */
#include "access.h"
#include "accounts.h"
#include "certificate.h"

#include <cli/json.h>
#include <err.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.@-"

static const char usage[] =
    "usage: access list [--json]                        list SSH keys and API tokens\n"
    "       access add-key NAME [--role ROLE] [KEY]     allow an SSH public key (default: read it from stdin)\n"
    "       access add-token NAME [--role ROLE]         create an API token and print it once\n"
    "       access remove NAME                          revoke all keys and tokens of NAME\n"
    "       access host-key                             print the SSH host key\n"
    "       access certificate                          print the certificate of the cluster's HTTPS authority\n"
    "       access set-certificate                      use the PEM key and certificate on stdin for HTTPS\n"
    "       access reset-server-keys                    discard the host key and the certificates\n"
    "ROLE is user (the default), admin, or account, which gives NAME its own user id and a home in /data/home.\n";

struct arguments {
    struct identity who;
    bool as_json;
    char rest[SECRET_BYTES]; /* the arguments after NAME, joined with spaces */
};

static void check(err_t error)
{
    if (error)
        errx(1, "%s", error == E_NOT_DELIVERED ? "this node has no quorum" : shoal_error_text(error));
}

/* Reads all of standard input, which is ASCII. It may have a byte order mark, also that of UTF-16. */
static const char *read_input(void)
{
    static char text[SECRET_BYTES + 1];
    size_t used = 0;
    for (int c; (c = getchar()) != EOF;) {
        if (used == SHOAL_VALUE_MAX)
            errx(2, "the input is longer than %u bytes", SHOAL_VALUE_MAX);
        if (c != 0 && (used > 0 || c < 0x80))
            text[used++] = (char)c;
    }
    return text;
}

static void store(const char *kind, const char *digest, const struct identity *who)
{
    char key[SHOAL_KEY_MAX + 1], record[ACCOUNT_NAME_MAX + 24];
    snprintf(key, sizeof key, CREDENTIAL_PREFIX "%s/%s", kind, digest);
    if (who->role == ROLE_ACCOUNT)
        snprintf(record, sizeof record, "account %s %u", who->name, account_obtain(who->name));
    else
        snprintf(record, sizeof record, "%s %s", role_name(who->role), who->name);
    err_t error =
        shoal_put(shoal_cluster(), shoal_in_ms(CLUSTER_LIMIT_MS), key, record, strlen(record), SHOAL_ABSENT, NULL);
    struct identity known = error == E_CONFLICT ? identity_read(key) : *who;
    if (known.role != who->role || strcmp(known.name, who->name) != 0)
        errx(1, "this key already belongs to %s (%s); run `access remove %s` first", known.name, role_name(known.role),
             known.name);
    check(error == E_CONFLICT ? E_OK : error);
}

/* The fingerprint that `ssh-keygen -l` and the log show. */
static const char *fingerprint_text(const char *digest, char text[DIGEST_TEXT_BYTES])
{
    unsigned char hash[DIGEST_TEXT_BYTES / 2] = {0};
    for (size_t i = 0; i < sizeof hash && digest[2 * i] && digest[2 * i + 1]; i++)
        hash[i] = (unsigned char)strtoul((char[]){digest[2 * i], digest[2 * i + 1], 0}, NULL, 16);
    char *fingerprint = ssh_get_fingerprint_hash(SSH_PUBLICKEY_HASH_SHA256, hash, sizeof hash);
    strlcpy(text, fingerprint ? fingerprint : digest, DIGEST_TEXT_BYTES);
    free(fingerprint);
    return text;
}

static void add_key(const struct arguments *arguments)
{
    char digest[DIGEST_TEXT_BYTES], fingerprint[DIGEST_TEXT_BYTES];
    const char *line = arguments->rest[0] ? arguments->rest : read_input();
    const char *after = line + strcspn(line, "\r\n");
    if (strstr(line, "PRIVATE KEY"))
        errx(2, "this is a private key; give the .pub file");
    if (strstr(line, "BEGIN SSH2 PUBLIC KEY"))
        errx(2, "this key is in PuTTY's format; convert it with `ssh-keygen -i -f FILE`");
    if (after[strspn(after, " \t\r\n")])
        errx(2, "the input has several lines; add one key at a time");
    ssh_key key = public_key_parse(line);
    if (!key || !public_key_digest(key, digest))
        errx(2, "expected a public key such as 'ssh-ed25519 AAAA...' (Ed25519, ECDSA, or RSA of 2048 bits or more)");
    ssh_key_free(key);
    store("ssh", digest, &arguments->who);
    printf("Added for %s (%s), beside any earlier keys: ", arguments->who.name, role_name(arguments->who.role));
    puts(fingerprint_text(digest, fingerprint));
}

static void add_token(const struct arguments *arguments)
{
    char token[DIGEST_TEXT_BYTES], digest[DIGEST_TEXT_BYTES];
    if (!token_generate(token))
        errx(1, "this node has no entropy source");
    text_digest(token, digest);
    store("token", digest, &arguments->who);
    puts(token);
}

/* Returns the cluster key of the next credential, or NULL after the last. */
static const char *next_credential(struct shoal_keys *keys)
{
    struct shoal_key key;
    err_t error = shoal_keys_next(keys, shoal_in_ms(CLUSTER_LIMIT_MS), &key);
    if (error == E_NOT_FOUND)
        return NULL;
    check(error);
    return key.name;
}

static void show_credential(struct json *j, const char *name, enum role role, const char *credential)
{
    if (!j) {
        printf("%-20s %-7s %s\n", name, role_name(role), credential);
        return;
    }
    json_object(j, NULL);
    json_string(j, "name", name);
    json_string(j, "role", role_name(role));
    json_string(j, "credential", credential);
    json_end(j);
}

static void list(const struct arguments *arguments)
{
    struct shoal_keys keys;
    struct json json = {.out = stdout}, *j = arguments->as_json ? &json : NULL;
    check(shoal_keys_begin(&keys, shoal_cluster(), CREDENTIAL_PREFIX));
    if (j)
        json_array(j, NULL);
    else
        printf("%-20s %-7s %s\n", "NAME", "ROLE", "CREDENTIAL");
    if (getenv("ssh_key"))
        show_credential(j, "(shoal.conf)", ROLE_ADMIN, "ssh_key");
    if (getenv("api_token_sha256"))
        show_credential(j, "(shoal.conf)", ROLE_ADMIN, "api_token_sha256");
    for (const char *key; (key = next_credential(&keys));) {
        struct identity who = identity_read(key);
        const char *credential = key + strlen(CREDENTIAL_PREFIX);
        char shown[DIGEST_TEXT_BYTES];
        if (strncmp(credential, "ssh/", strlen("ssh/")) == 0)
            fingerprint_text(credential + strlen("ssh/"), shown);
        else
            snprintf(shown, sizeof shown, "%.22s", credential);
        show_credential(j, who.name, who.role, shown);
    }
    if (j)
        json_end(j);
}

static void delete_key(const char *key)
{
    err_t error = shoal_delete(shoal_cluster(), shoal_in_ms(CLUSTER_LIMIT_MS), key, SHOAL_ANY_REVISION);
    check(error == E_NOT_FOUND ? E_OK : error);
}

static void remove_name(const struct arguments *arguments)
{
    struct shoal_keys keys;
    bool found = false;
    check(shoal_keys_begin(&keys, shoal_cluster(), CREDENTIAL_PREFIX));
    for (const char *key; (key = next_credential(&keys));) {
        struct identity who = identity_read(key);
        if (strcmp(who.name, arguments->who.name) != 0)
            continue;
        delete_key(key);
        found = true;
    }
    if (!found)
        errx(1, "%s has no key or token; see `access list`", arguments->who.name);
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

static bool is_admin(void)
{
    uint32_t classes;
    char prefix[CLUSTER_PREFIX_MAX + 1];
    return shoal_cluster_permits(shoal_cluster(), DEADLINE_NEVER, &classes, prefix) == E_OK &&
           classes & CLUSTER_MAY_KEY;
}

static void print_certificate(const struct arguments *arguments)
{
    char pem[SECRET_BYTES];
    if (!is_admin()) {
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

static void set_certificate(const struct arguments *arguments)
{
    static struct certificate certificate;
    const char *pem = read_input();
    if (!certificate_parse(pem, &certificate))
        errx(2, "expected an unencrypted ECDSA or RSA private key and its certificate, in PEM format");
    check(shoal_put(shoal_cluster(), shoal_in_ms(CLUSTER_LIMIT_MS), SECRET_TLS_CUSTOM, pem, strlen(pem),
                    SHOAL_ANY_REVISION, NULL));
    puts("Stored. A node uses it after `service stop access`.");
}

static void reset_server_keys(const struct arguments *arguments)
{
    delete_key(SECRET_HOST_KEY);
    delete_key(SECRET_AUTHORITY);
    delete_key(PUBLIC_AUTHORITY);
    delete_key(SECRET_TLS_KEY);
    delete_key(SECRET_TLS_CUSTOM);
}

static void parse_name(const char *name, struct identity *who)
{
    if (!name[0] || name[strspn(name, NAME_CHARACTERS)] ||
        strlcpy(who->name, name, sizeof who->name) >= sizeof who->name)
        errx(2, "a name has 1 to %d letters, digits or characters of '_.@-'", ACCOUNT_NAME_MAX);
}

static void parse_arguments(char **argv, struct arguments *arguments)
{
    for (; *argv; argv++) {
        if (strcmp(*argv, "--role") == 0) {
            arguments->who.role = argv[1] ? role_parse(*++argv) : ROLE_NONE;
            if (arguments->who.role == ROLE_NONE)
                errx(2, "--role takes user, account or admin");
        } else if (strcmp(*argv, "--json") == 0) {
            arguments->as_json = true;
        } else if (**argv == '-') {
            errx(2, "unknown option %s; see `access --help`", *argv);
        } else if (!arguments->who.name[0]) {
            parse_name(*argv, &arguments->who);
        } else {
            strlcat(arguments->rest, " ", sizeof arguments->rest);
            strlcat(arguments->rest, *argv, sizeof arguments->rest);
        }
    }
}

int manage_main(int argc, char **argv)
{
    static const struct {
        const char *name;
        void (*run)(const struct arguments *arguments);
        bool takes_name, takes_more;
    } commands[] = {
        {"list", list, false, false},
        {"add-key", add_key, true, true},
        {"add-token", add_token, true, false},
        {"remove", remove_name, true, false},
        {"host-key", print_host_key, false, false},
        {"certificate", print_certificate, false, false},
        {"set-certificate", set_certificate, false, false},
        {"reset-server-keys", reset_server_keys, false, false},
    };
    static struct arguments arguments = {.who.role = ROLE_USER};
    if (argc == 1 && strcmp(argv[0], "--help") == 0)
        return fputs(usage, stdout) == EOF;
    for (size_t i = 0; argc > 0 && i < COUNT_OF(commands); i++) {
        if (strcmp(argv[0], commands[i].name) != 0)
            continue;
        parse_arguments(argv + 1, &arguments);
        if (commands[i].takes_name != (arguments.who.name[0] != 0) || (arguments.rest[0] && !commands[i].takes_more) ||
            (arguments.as_json && commands[i].run != list))
            break;
        if (commands[i].run != print_certificate && !is_admin())
            errx(1, "this command needs the admin role");
        ssh_init();
        commands[i].run(&arguments);
        return fflush(stdout) != 0;
    }
    fputs(usage, stderr);
    return 2;
}
