/* An SFTP session, from libssh's decoder to the host's file system. The input is what the client sends after its
 * version. Every path is confined to a scratch folder before the server sees it. */
#define input channel_input /* fuzz.h has a struct of that name too */
#include "ssh/sftp_server.h"
#undef input

#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <test/unreached.h>
#include <unistd.h>

#include "fuzz.h"

static const uint8_t version[] = {0, 0, 0, 5, SSH_FXP_INIT, 0, 0, 0, 3};
static struct input greeting, client;
static size_t replies;

int ssh_channel_read(ssh_channel channel, void *to, uint32_t count, int is_stderr)
{
    struct input *from = greeting.left ? &greeting : &client;
    uint32_t done = 0;
    while (done < count && from->left)
        ((uint8_t *)to)[done++] = input_byte(from);
    return done ? (int)done : SSH_ERROR;
}

int ssh_channel_write(ssh_channel channel, const void *data, uint32_t bytes)
{
    replies++;
    return (int)bytes;
}

// clang-format off
int ssh_channel_write_stderr(ssh_channel channel, const void *data, uint32_t bytes) { return (int)bytes; }
void sftp_flow_explain(ssh_channel ssh, const char *text) { }
int ssh_channel_is_eof(ssh_channel channel) { return !client.left; }
void ssh_log_hexdump(const char *title, const unsigned char *data, size_t bytes);
void ssh_log_hexdump(const char *title, const unsigned char *data, size_t bytes) {}
ssh_session ssh_channel_get_session(ssh_channel channel) { static char room[1 << 16]; return (ssh_session)room; }
bool server_owner_name(uint32_t id, char name_out[OWNER_NAME_BYTES]) { return !id && strlcpy(name_out, "root", OWNER_NAME_BYTES); }
bool server_home_of(const char *name, char *home_out, size_t capacity) { return name[0] == 'r' && getcwd(home_out, capacity); }
/* Both views are the same folder. */
void view_begin(struct sftp_view *view) {}
void view_end(struct sftp_view *view) {}
void view_choose(struct sftp_view *view, const char *path) {}
void view_begin_upload(struct sftp_view *view, const char *path) {}
int view_end_upload(const struct sftp_view *view, const char *path) { return 0; }
int view_change(struct sftp_view *view, struct sftp_change c) { return c.apply(&c); }
bool view_enter(struct sftp_view *view) { return true; }
bool view_is_inside(void) { return false; }
void view_leave(void) {}
bool view_is_in_both(const struct sftp_view *view, const char *directory) { return directory[0] == '.'; }
bool view_has_temporary(const struct sftp_view *view, const char *directory, const char *name) { return name[0] & 1; }
// clang-format on

/* Neither absolute nor upwards; that holds for the targets of links too. */
static void confine(char *path)
{
    if (path && path[0] == '/')
        path[0] = '_';
    while (path) {
        path = strstr(path, "..");
        if (!path)
            break;
        *path = '_';
    }
}

// NOLINTBEGIN(bugprone-reserved-identifier): the linker's names for --wrap
sftp_client_message __real_sftp_get_client_message(sftp_session session);
sftp_client_message __wrap_sftp_get_client_message(sftp_session session);
sftp_client_message __wrap_sftp_get_client_message(sftp_session session)
{
    sftp_client_message request = __real_sftp_get_client_message(session);
    if (request)
        confine(request->filename);
    return request;
}

/* A request's second path, and the paths of extensions. */
char *__real_ssh_string_to_char(ssh_string text);
char *__wrap_ssh_string_to_char(ssh_string text);
char *__wrap_ssh_string_to_char(ssh_string text)
{
    char *path = __real_ssh_string_to_char(text);
    confine(path);
    return path;
}
// NOLINTEND(bugprone-reserved-identifier)

static void remove_tree(int parent, const char *name)
{
    if (unlinkat(parent, name, 0) == 0)
        return;
    MUST(fchmodat(parent, name, 0700, 0) == 0);
    DIR *folder = fdopendir(openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW));
    MUST(folder);
    for (const struct dirent *entry = readdir(folder); entry; entry = readdir(folder))
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            remove_tree(dirfd(folder), entry->d_name);
    closedir(folder);
    MUST(unlinkat(parent, name, AT_REMOVEDIR) == 0);
}

static int lowest_free_descriptor(void)
{
    const int fd = dup(STDERR_FILENO);
    close(fd);
    return fd;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    char scratch[] = "/tmp/shoal-fuzz-XXXXXX";
    const int home = open(".", O_RDONLY), unused = lowest_free_descriptor();
    MUST(home >= 0 && mkdtemp(scratch) && chdir(scratch) == 0);
    const struct rlimit file_bytes = {16 << 20, 16 << 20}; /* a copy of a huge hole would fill the disk */
    MUST(signal(SIGXFSZ, SIG_IGN) != SIG_ERR && setrlimit(RLIMIT_FSIZE, &file_bytes) == 0);
    greeting = (struct input){version, sizeof version};
    client = (struct input){data, bytes};
    replies = 0;
    struct sftp_server *server = sftp_start(NULL);
    for (size_t requests = 1; sftp_step(server); requests++) {
        while (sftp_continue_copy(server))
            MUST(replies <= requests);
        MUST(replies == requests);
    }
    sftp_stop(server);
    MUST(replies > 0 && lowest_free_descriptor() == unused);
    MUST(fchdir(home) == 0 && close(home) == 0);
    remove_tree(AT_FDCWD, scratch);
    return 0;
}

UNREACHED(BN_clear_free)
UNREACHED(BN_num_bits)
UNREACHED(ssh_channel_close)
UNREACHED(ssh_channel_free)
UNREACHED(ssh_channel_new)
UNREACHED(ssh_channel_open_session)
UNREACHED(ssh_channel_poll)
UNREACHED(ssh_channel_request_sftp)
UNREACHED(ssh_channel_send_eof)
UNREACHED(ssh_get_openssh_version)
UNREACHED(ssh_is_blocking)
UNREACHED(ssh_list_append)
UNREACHED(ssh_list_free)
UNREACHED(ssh_list_get_iterator)
UNREACHED(ssh_list_new)
UNREACHED(ssh_list_remove)
UNREACHED(ssh_make_bignum_string)
UNREACHED(ssh_make_padded_bignum_string)
UNREACHED(ssh_make_string_bn)
UNREACHED(ssh_readn)
UNREACHED(ssh_writen)
