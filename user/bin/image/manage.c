/* `image list`, `remove`, `prune` and `default`. */
#include "command.h"

#include <control/images.h>
#include <os/startup.h>
#include <time.h>

#define MIB (1024.0 * 1024.0)

static void print_image(const struct control_image *image, void *unused)
{
    char added[24];
    strftime(added, sizeof added, "%Y-%m-%d %H:%M", gmtime(&(time_t){image->added_s}));
    printf("%-24s %.12s %9.1fM  %s%s\n", image->name[0] ? image->name : "(removed)", image->hash,
           (double)image->bytes / MIB, added, image->is_own ? "  (yours)" : "");
}

int list_command(bool json)
{
    struct control c;
    control_open(&c, os_startup_handle(STARTUP_CLUSTER), DEADLINE_NEVER);
    if (!json)
        printf("%-24s %-12s %10s  %s\n", "NAME", "HASH", "SIZE", "ADDED");
    bool failed;
    if (json)
        failed = control_images_write(&c, &(struct json){.out = stdout});
    else
        failed = control_images_each(&c, print_image, NULL);
    if (failed)
        errx(1, "%s", c.error);
    control_close(&c);
    return 0;
}

int prune_command(void)
{
    struct control c;
    control_open(&c, os_startup_handle(STARTUP_CLUSTER), DEADLINE_NEVER);
    if (control_images_sweep(&c))
        errx(1, "%s", c.error);
    control_close(&c);
    return 0;
}

static void warn_text(void *unused, const char *text)
{
    warnx("%s", text);
}

int remove_command(char **names)
{
    struct control c;
    int status = 0;
    control_open(&c, os_startup_handle(STARTUP_CLUSTER), DEADLINE_NEVER);
    c.warn = warn_text;
    for (; *names; names++) {
        if (control_image_remove(&c, *names) == E_OK)
            continue;
        warnx("%s", c.error);
        status = 1;
    }
    control_close(&c);
    return status;
}

int set_default_command(bool all, const char *name)
{
    struct control c;
    control_open(&c, os_startup_handle(STARTUP_CLUSTER), DEADLINE_NEVER);
    if (control_image_set_default(&c, all ? CONTROL_IMAGE_EVERYBODY : CONTROL_IMAGE_OWN, name))
        errx(1, "%s", c.error);
    control_close(&c);
    return 0;
}

int show_default_command(bool all)
{
    struct control c;
    control_image_name name;
    control_open(&c, os_startup_handle(STARTUP_CLUSTER), DEADLINE_NEVER);
    const bool is_set =
        all ? control_image_setting(&c, CONTROL_IMAGE_EVERYBODY, name) : control_image_default(&c, name);
    puts(is_set ? name : IMAGE_NONE);
    control_close(&c);
    return 0;
}
