/* A lock at an NFS server outlasts the client that took it, so each client has a note of the files that it locks.
 *
 * A note is the key ".shoal/nfs/locked/NODE/MOUNT/HANDLE", with the numbers of the node and the mount, and the file's
 * NFS handle in hexadecimal digits. Its value is the decimal id of a user who may lock the file. */
#pragma once

/* Formats for printf. */
#define LOCK_NOTES_OF_NODE  ".shoal/nfs/locked/%u/"
#define LOCK_NOTES_OF_MOUNT LOCK_NOTES_OF_NODE "%u/"

#define LOCK_NOTES_PREFIX_BYTES sizeof ".shoal/nfs/locked/4294967295/4294967295/"
