/* The size of a node's process table. A node with little memory has fewer entries. */
#pragma once

#define PROCESS_TABLE_MAX 7500u
