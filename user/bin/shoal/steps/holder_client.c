/* A parent's end of the connection to a holder. The rules are in holder.h. */
#include "holder.h"

#include <arpa/inet.h>
#include <base/compare.h>
#include <errno.h>
#include <jobs/store.h>
#include <mpi/channel.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <shoal/mounts.h>
#include <sys/socket.h>
#include <unistd.h>
#include <wire/wire.h>

#define RETRY_FIRST_US 10000u
#define RETRY_MAX_US   500000u

extern char **environ;

static uint32_t count_of(char *const *texts, size_t *bytes)
{
    uint32_t count = 0;
    for (; texts[count]; count++)
        *bytes += strlen(texts[count]) + 1;
    return count;
}

static void put_texts(struct wire_writer *w, char *const *texts)
{
    for (; *texts; texts++)
        wire_put_bytes(w, *texts, strlen(*texts) + 1);
}

struct holder_request holder_request_make(const char *image, char *const *program)
{
    char directory[STORE_PATH_MAX];
    char *const head[] = {image ? (char *)image : "", (char *)shoal_directory_name(directory), NULL};
    size_t bytes = 2 * sizeof(uint32_t);
    (void)count_of(head, &bytes);
    const uint32_t words = count_of(program, &bytes), variables = count_of(environ, &bytes);
    struct wire_writer w = wire_writer(resize(NULL, bytes), bytes);
    wire_put_u32(&w, words);
    wire_put_u32(&w, variables);
    put_texts(&w, head);
    put_texts(&w, program);
    put_texts(&w, environ);
    ASSERT(!w.failed && w.used == bytes);
    return (struct holder_request){w.to, bytes};
}

int holder_connect(const struct agent_site *site, uint16_t first_port)
{
    const struct sockaddr_in address = {.sin_family = AF_INET,
                                        .sin_port = htons(site->allocation ? HOLDER_PORT : first_port),
                                        .sin_addr = {members_address(site->allocation)}};
    for (uint32_t pause_us = RETRY_FIRST_US;; pause_us = (uint32_t)smaller(2 * pause_us, RETRY_MAX_US)) {
        const int link = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
        if (link < 0)
            slurm_die("cannot reach the step's other nodes: %s", strerror(errno));
        if (connect(link, (const struct sockaddr *)&address, sizeof address) == 0) {
            (void)setsockopt(link, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
            return link;
        }
        close(link);
        usleep(pause_us);
    }
}

void holder_send_request(int socket, const struct holder_request *request)
{
    (void)channel_send(socket, (struct channel_header){HOLDER_START, (uint32_t)request->bytes}, request->data);
}

static err_t decode_end(const char *data, size_t bytes, struct group_end *ended)
{
    struct wire_reader r = wire_reader(data, bytes);
    const err_t of_start = (err_t)wire_get_u32(&r);
    ended->err = (err_t)wire_get_u32(&r);
    ended->end.cause = wire_get_u32(&r);
    ended->end.code = wire_get_u32(&r);
    ended->end.detail = wire_get_u64(&r);
    ended->cpu_ns = wire_get_u64(&r);
    ended->peak_bytes = wire_get_u64(&r);
    if (r.failed)
        ended->err = E_BAD_MESSAGE;
    return of_start;
}

err_t holder_follow(int socket, holder_taker *take, void *context, struct group_end *ended_out)
{
    err_t of_start = E_OK;
    ended_out->err = E_GONE;
    for (bool goes_on = true; goes_on;) {
        struct channel_header header;
        char *data = channel_receive(socket, &header);
        if (!data)
            break;
        if (header.kind == HOLDER_LINK) {
            goes_on = take(context, data, header.bytes);
        } else if (header.kind == HOLDER_MESSAGE) {
            (void)steps_write(message_fd, data, header.bytes);
        } else if (header.kind == HOLDER_END) {
            of_start = decode_end(data, header.bytes, ended_out);
            goes_on = false;
        }
        free(data);
    }
    return of_start;
}
