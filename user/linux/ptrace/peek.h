/* The memory of other processes. The process server decides who may reach it. */
#pragma once

#include <abi/traced.h>
#include <sys/uio.h>

#include "../linux.h"

#define SHOWN_PROGRAM ((struct shown_program *)SHOWN_PROGRAM_VA)

/* A call's result for an answer of the tracing service. */
long tracing_result(err_t err);

enum peek_way { PEEK_READ, PEEK_WRITE, PEEK_FORCE /* also writes to read-only private pages */ };

struct peek {
    pid_t pid;
    uint64_t program; /* as in tracing.read */
    enum peek_way way;
};
/* Returns how many bytes lay before the first page that failed, or a negated errno value. */
long peek_copy(const struct peek *peek, uint64_t address, void *data, size_t bytes);
