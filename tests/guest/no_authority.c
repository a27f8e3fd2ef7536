/* no_authority PATH...: sends capture.msg to each file or service without the right to. Prints what was not refused. */
#include <abi/saved.h>
#include <idl/capture.h>
#include <idl/names.h>
#include <os/startup.h>
#include <stdio.h>

static void try_all(const char *name, handle_t object)
{
    static uint8_t record[CAPTURE_SAVE_RECORD_MAX];
    char refusal[CAPTURE_SAVE_REFUSAL_MAX + 1];
    const handle_t own = os_startup_handle(STARTUP_NAMES);
    for (uint32_t what = 0; what <= SAVED_LENGTH; what++) {
        const err_t errors[] = {
            capture_save(object, DEADLINE_NEVER, what, 1, 0, own, NULL, refusal, record, sizeof record, NULL, NULL),
            capture_load(object, DEADLINE_NEVER, what, 1, record, 8, own, HANDLE_NONE, NULL, NULL)};
        for (size_t i = 0; i < sizeof errors / sizeof *errors; i++)
            if (errors[i] != E_NO_RIGHT && errors[i] != E_BAD_SYSCALL)
                printf("%s: kind %u gave error %u\n", name, what, errors[i]);
    }
}

int main(int argc, char **argv)
{
    try_all("names", os_startup_handle(STARTUP_NAMES));
    try_all("output", os_startup_handle(STARTUP_STDOUT));
    for (int i = 1; i < argc; i++) {
        handle_t object;
        if (names_open(os_startup_handle(STARTUP_NAMES), DEADLINE_NEVER, OPEN_READ | OPEN_WRITE, 0, argv[i], &object,
                       NULL, NULL))
            return 1;
        try_all(argv[i], object);
    }
    puts("tried all");
    return 0;
}
