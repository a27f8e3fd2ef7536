# What the servers of mapped files share.
PAGER_SOURCES := $(wildcard user/lib/pager/*.c)
PAGER_INCLUDE := -Iuser/lib/pager/include
