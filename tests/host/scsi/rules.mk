HOST_SRCS_scsi := drivers/lib/scsi.c drivers/lib/block_identity.c
HOST_FLAGS_scsi := -Idrivers/lib/include -Iuser/libos/include -Ilib/base/include
