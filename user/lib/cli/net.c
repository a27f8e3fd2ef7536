#include <cli/net.h>
#include <idl/net.h>
#include <os/job.h>
#include <os/log.h>
#include <os/service.h>
#include <os/syscall.h>
#include <shoal/network.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define JOB_LOOKUP_MS 5000u

handle_t net_service(const char *program)
{
    handle_t net = HANDLE_NONE;
    err_t err = shoal_network(&net);
    if (err != E_OK)
        fprintf(stderr, "%s: no network server on this node: %s\n", program, os_error_text(err));
    return err == E_OK ? net : HANDLE_NONE;
}

int net_address(const char *program, handle_t net, const char *name, uint32_t *ipv4_out)
{
    char node[16];
    bool number = name[0] && strlen(name) < 4 && strspn(name, "0123456789") == strlen(name);
    snprintf(node, sizeof node, "node%.4s", name);
    err_t err = net_resolve(net, DEADLINE_NEVER, number ? node : name, ipv4_out);
    uint32_t count;
    if (err != E_OK && os_job_addresses(name, os_deadline_ms(JOB_LOOKUP_MS), ipv4_out, 1, &count) == E_OK) {
        *ipv4_out = __builtin_bswap32(*ipv4_out);
        return 0;
    }
    if (err == E_TIMED_OUT || err == E_AGAIN)
        fprintf(stderr, "%s: %s: the DNS servers %s\n", program, name, err == E_AGAIN ? "failed" : "did not answer");
    else if (err != E_OK)
        fprintf(stderr, "%s: %s: unknown host: %s\n", program, name,
                err == E_NOT_FOUND ? "expected a node, a running job, a DNS name or an address" : os_error_text(err));
    return err == E_OK ? 0 : 1;
}

int net_number(const char *program, const char *what, const char *text, long low, long high, long *out)
{
    char *end;
    *out = strtol(text, &end, 10);
    if (end != text && *end == 0 && *out >= low && *out <= high)
        return 0;
    fprintf(stderr, "%s: %s: a whole number from %ld to %ld is expected, not `%s`\n", program, what, low, high, text);
    return 1;
}
