HOST_SRCS_screen := drivers/screen/grid.c lib/base/format.c
HOST_FLAGS_screen := -Idrivers/screen -Idrivers/lib/include -Ilib/base/include
