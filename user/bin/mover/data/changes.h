/* Checks the records of abi/changes.h before anything uses them. */
#pragma once

#include <abi/changes.h>
#include <stdbool.h>

/* The record's body follows it, and has at most CHANGE_BYTES_MAX bytes. */
bool change_record_is_valid(const struct change_record *r);
