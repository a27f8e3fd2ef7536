/* Open flags of /data for a directory that a process has mounted elsewhere. The server passes them on to every file
 * that is opened from there, and file.flags reports them. No request removes them. */
#pragma once

#define OPEN_BIND_READ_ONLY 0x800000u /* nothing can be changed through the handle */
#define OPEN_BIND_SHIFT     24u       /* the bits from here on are the client's number for the mount */
#define OPEN_BIND_BITS      0xff800000u
#define OPEN_BIND_SITE_PATH                                                                                            \
    0xff000000u /* the number with which an NFS client marks what is reached by its site path                          \
                 */
