#include "share_query.h"

#include <shoal/fd.h>
#include <unistd.h>

enum { QUESTION_FD = 3, ANSWER_FD = 4 };

void share_query_open(struct share_query *query, struct spawn *server)
{
    *query = (struct share_query){{-1, -1}, {-1, -1}};
    if (pipe(query->question) != 0 || pipe(query->answer) != 0)
        return;
    os_spawn_fd(server, QUESTION_FD, shoal_fd_handle(query->question[1]));
    os_spawn_fd(server, ANSWER_FD, shoal_fd_handle(query->answer[0]));
}

void share_query_answer(struct share_query *query, struct ticket *ticket)
{
    uint32_t user;
    close(query->question[1]);
    if (read(query->question[0], &user, sizeof user) == sizeof user) {
        const bool is_granted = admission_assign(ticket, user);
        (void)write(query->answer[1], &is_granted, sizeof is_granted);
    }
    close(query->question[0]);
    close(query->answer[0]); /* only now, so that the write raises no SIGPIPE */
    close(query->answer[1]);
}

static bool has_pipes;

void share_query_prepare(void)
{
    has_pipes = shoal_fd_handle(QUESTION_FD) != HANDLE_NONE;
}

bool share_query_ask(uint32_t user)
{
    bool is_granted = true;
    if (!has_pipes)
        return true;
    has_pipes = false;
    if (write(QUESTION_FD, &user, sizeof user) == sizeof user)
        (void)read(ANSWER_FD, &is_granted, sizeof is_granted);
    close(QUESTION_FD);
    close(ANSWER_FD);
    return is_granted;
}
