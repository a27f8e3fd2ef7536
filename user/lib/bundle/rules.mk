# Reads the boot bundle. The servers that need it compile it in.
BUNDLE_TREE := user/lib/bundle/tree.c
BUNDLE_INCLUDE := -Iuser/lib/bundle/include
