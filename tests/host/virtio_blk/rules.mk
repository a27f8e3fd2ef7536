HOST_SRCS_virtio_blk := drivers/virtio_blk/main.c drivers/lib/virtqueue.c drivers/lib/block_identity.c
HOST_FLAGS_virtio_blk := -Idrivers/lib/include -Iuser/libos/include -Ilib/base/include
