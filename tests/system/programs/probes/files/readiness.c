/* poll, select, epoll, eventfd, inotify and terminals. */
#include <pty.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/inotify.h>
#include <sys/select.h>
#include <termios.h>

#include "file_probes.h"

#define EVENT(events) (&(struct epoll_event){events})

/* `which` counts select's three sets. */
static int selects(int fd, int which)
{
    fd_set sets[3] = {0};
    FD_SET(fd, &sets[which]);
    return select(fd + 1, &sets[0], &sets[1], &sets[2], &(struct timeval){0});
}

static int next_event(int epoll)
{
    struct epoll_event event = {0};
    return epoll_wait(epoll, &event, 1, 0) < 0 ? -1 : (int)event.events;
}

GROUP(poll)
{
    int ends[2];
    pipe(ends);
    close(ends[1]);
    for (int which = 0; which < 3; which++) {
        P(selects(which == 1 ? STDIN_FILENO : ends[0], which));
        P(selects(ends[1], which));
    }
    FIXED(1, selects(ends[0], 1));
    P(select(-1, NULL, NULL, NULL, NULL));
    P(select(0, NULL, NULL, NULL, &(struct timeval){-1, 0}));
    P(pselect(0, NULL, NULL, NULL, &(struct timespec){0, 1000000000}, NULL));
    P(ppoll(NULL, 0, &(struct timespec){0, -1}, NULL));
    P(poll(NULL, INT_MAX, 0));
    P(events_of(-1));
    LINUX(poll(bad, 1, 0));
    LINUX(RAW(select, 1, bad, NULL, NULL, NULL));
    LINUX(RAW(select, 0, NULL, NULL, NULL, bad));
    LINUX(RAW(ppoll, NULL, 0, NULL, buffer, 3));
    LINUX(RAW(pselect6, 0, NULL, NULL, NULL, NULL, bad));
}

GROUP(epoll)
{
    int ends[2];
    const int epoll = epoll_create1(EPOLL_CLOEXEC), outer = epoll_create(1);
    pipe(ends);
    P(epoll_create(0));
    P(epoll_create1(O_NONBLOCK));
    P(epoll_ctl(epoll, 77, ends[0], EVENT(0)));
    P(epoll_ctl(epoll, EPOLL_CTL_ADD, epoll, EVENT(0)));
    P(epoll_ctl(ends[1], EPOLL_CTL_ADD, ends[0], EVENT(0)));
    P(epoll_ctl(epoll, EPOLL_CTL_ADD, ends[0], NULL));
    P(epoll_ctl(epoll, EPOLL_CTL_MOD, ends[0], EVENT(0)));
    P(epoll_ctl(epoll, EPOLL_CTL_DEL, ends[0], NULL));
    P(epoll_ctl(outer, EPOLL_CTL_ADD, ends[1], EVENT(EPOLLEXCLUSIVE | EPOLLONESHOT)));
    P(epoll_ctl(epoll, EPOLL_CTL_ADD, ends[0], EVENT(EPOLLIN)));
    P(epoll_ctl(epoll, EPOLL_CTL_ADD, ends[0], EVENT(EPOLLIN)));
    P(epoll_ctl(outer, EPOLL_CTL_ADD, epoll, EVENT(EPOLLIN)));
    P(epoll_ctl(epoll, EPOLL_CTL_ADD, outer, EVENT(EPOLLIN)));
    P(epoll_wait(epoll, EVENT(0), 0, 0));
    write(ends[1], "x", 1);
    LINUX(epoll_wait(epoll, bad, 1, 0));
    LINUX(epoll_pwait(epoll, EVENT(0), 1, 0, bad));
    P(next_event(outer));
    const unsigned masks[] = {EPOLLIN,     EPOLLIN | EPOLLET,     EPOLLIN | EPOLLONESHOT,
                              EPOLLRDNORM, EPOLLIN | EPOLLRDNORM, EPOLLOUT};
    for (size_t i = 0; i < COUNT_OF(masks); i++) {
        P(epoll_ctl(epoll, EPOLL_CTL_MOD, ends[0], EVENT(masks[i])));
        P(next_event(epoll));
        P(next_event(epoll));
    }
    P(epoll_ctl(epoll, EPOLL_CTL_ADD, ends[1], EVENT(EPOLLOUT | EPOLLWRNORM)));
    P(next_event(epoll));
    close(ends[0]);
    P(next_event(epoll));
}

GROUP(counters)
{
    eventfd_t value;
    const int counter = eventfd(2, EFD_NONBLOCK | EFD_SEMAPHORE), queue = inotify_init1(IN_NONBLOCK);
    P(eventfd(0, NO_FLAG));
    P(eventfd_read(counter, &value) ? -1 : (long)value);
    P(eventfd_write(counter, UINT64_MAX));
    P(eventfd_write(counter, UINT64_MAX - 1));
    P(eventfd_write(counter, UINT64_MAX - 2));
    P(events_of(counter));
    P(read(counter, buffer, 99));
    P(inotify_init1(NO_FLAG));
    P(inotify_add_watch(queue, ".", 0));
    P(inotify_add_watch(counter, ".", IN_CREATE));
    P(inotify_add_watch(queue, ".", IN_CREATE | IN_ONESHOT));
    P(inotify_add_watch(queue, ".", IN_CREATE | IN_MASK_CREATE));
    make_file("file");
    P(inotify_add_watch(queue, "file", IN_OPEN | IN_ONLYDIR));
    P(unread(queue));
    P(read(queue, buffer, 17));
    P(read(queue, buffer, 999));
    P(inotify_rm_watch(queue, 1));
}

GROUP(terminals)
{
    int master, slave, number;
    struct termios settings;
    struct winsize size;
    P(openpty(&master, &slave, NULL, NULL, &(struct winsize){30, 90}));
    P(ioctl(slave, TIOCGWINSZ, &size) ? -1 : size.ws_col);
    P(tcgetattr(slave, &settings));
    P(tcsetattr(slave, 77, &settings));
    P(tcflush(slave, 77));
    P(tcflow(slave, 77));
    P(tcgetpgrp(slave));
    P(tcgetsid(slave));
    P(ioctl(slave, TIOCNOTTY));
    P(ioctl(slave, 0x54ff, NULL));
    P(lseek(slave, 0, SEEK_SET));
    P(fsync(slave));
    P(tcsendbreak(slave, 0));
    LINUX(ioctl(slave, TCGETS, bad));
    LINUX(ioctl(CLOSED, TCSETS, bad));
    LINUX(ioctl(slave, TCGETA, bad));
    LINUX(ioctl(slave, TCGETA, buffer));
    LINUX(ioctl(slave, TCSETA, buffer));
    LINUX(ioctl(slave, TIOCGETD, &number) ? -1 : number);
    LINUX(ioctl(master, TIOCGPTLCK, &number) ? -1 : number);
    LINUX(fcntl(ioctl(master, TIOCGPTPEER, O_WRONLY | O_NONBLOCK | O_NOCTTY), F_GETFL) & (O_ACCMODE | O_NONBLOCK));
    P(write(master, "ab\177c\rd", 6));
    P(await_input(slave));
    P(unread(slave));
    P(read(slave, buffer, 99) == 3 && HOLDS("ac\n"));
    P(events_of(slave));
    close(master);
    P(read(slave, buffer, 1));
    P(write(slave, buffer, 1));
    openpty(&master, &slave, NULL, NULL, NULL);
    close(slave);
    P(read(master, buffer, 1));
}
