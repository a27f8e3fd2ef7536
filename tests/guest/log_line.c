/* log_line TEXT: sends the text to syslog. */
#include <syslog.h>

int main(int argc, char **argv)
{
    if (argc != 2)
        return 2;
    syslog(LOG_NOTICE, "%s", argv[1]);
    return 0;
}
