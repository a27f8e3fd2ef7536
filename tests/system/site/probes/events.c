/* The change events that tests/guest/event_oracle.c leaves out. */
#include "probes.h"

#include <dirent.h>
#include <sys/inotify.h>

static int queue;

static void watch(const char *path, uint32_t mask)
{
    if (!queue)
        queue = MUST(inotify_init1(IN_NONBLOCK));
    MUST(inotify_add_watch(queue, path, mask));
}

/* Each is a watch, a mask and a name. A call to the mount comes first, so that earlier closes have arrived there. */
static void say_events(const char *what)
{
    _Alignas(struct inotify_event) char bytes[4096];
    char text[4096] = "";
    MUST(access(".", R_OK));
    const ssize_t count = read(queue, bytes, sizeof bytes);
    for (const char *at = bytes; at < bytes + count;) {
        const struct inotify_event *e = (const void *)at;
        sprintf(text + strlen(text), "; %d %x%s%.4s", e->wd, e->mask, e->len ? " " : "", e->len ? e->name : "");
        at += sizeof *e + e->len;
    }
    say(what, "%s", *text ? text + 2 : "none");
}

static void uses(void)
{
    MUST(close(new_file("file", 0644)));
    MUST(link("file", "link"));
    watch(".", IN_ALL_EVENTS & ~(IN_OPEN | IN_CLOSE));
    MUST(truncate("file", 1));
    say_events("The events of truncate");
    MUST(chmod("link", 0600));
    say_events("The events of a file's second name");
    MUST(chown("file", -1, further_group));
    say_events("The events of chown");
    MUST(removexattr(".", "system.posix_acl_default"));
    say_events("The events of changing an ACL");
    readdir(opendir("."));
    say_events("The events of a listing");
    MUST(bound_socket("sock"));
    say_events("The events of binding a socket");
    say_outcome("Watching an unreadable file", inotify_add_watch(queue, "../foreign", IN_MODIFY));
    say_outcome("Watching a file that an ACL opens", inotify_add_watch(queue, "../by_acl", IN_MODIFY));
}

static void removals(void)
{
    const int fd = new_file("file", 0644);
    watch(".", IN_DELETE | IN_MOVE);
    MUST(unlink("file"));
    _Alignas(struct inotify_event) char bytes[256];
    MUST(read(queue, bytes, sizeof bytes));
    say("The name in IN_DELETE for an open file", "%s",
        strcmp(((struct inotify_event *)bytes)->name, "file") ? "its hidden name" : "the removed name");
    MUST(close(fd));
    MUST(mkdir("gone", 0755));
    const int directory = MUST(open("gone", O_RDONLY));
    watch("gone", IN_DELETE_SELF);
    MUST(rmdir("gone"));
    say_events("The events of removing an open directory");
    MUST(close(directory));
    say_events("The events of closing it");
}

static void replaced_directory(void)
{
    struct inotify_event event;
    MUST(mkdir("old", 0755));
    MUST(mkdir("new", 0755));
    watch("old", IN_DELETE_SELF);
    MUST(rename("new", "old"));
    say("The watch of a directory that a rename replaces", "%s",
        read(queue, &event, sizeof event) > 0 ? "ends" : "stays");
}

probe *const event_probes[] = {uses, removals, replaced_directory, NULL};
