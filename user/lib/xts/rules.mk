# The cipher of encrypted partitions. A program compiles XTS_SOURCES itself, and links USER_CRYPTO.
XTS_SOURCES := user/lib/xts/xts.c
XTS_INCLUDE := -Iuser/lib/xts/include
