# The node server.
NODED_SOURCES := $(wildcard user/servers/node/*.c lib/node/policy/*.c) lib/node/membership/members.c lib/raft/src/conf.c
$(eval $(call C_PROGRAM,bin/noded,$(NODED_SOURCES),-D_GNU_SOURCE $(CONTROL_INCLUDE) $(MOUNTS_INCLUDE)\
  $(patsubst %,-Ilib/%/include,node raft tables wire),$(CONTROL_LIBS)))
$(call manifests,user/servers/node)
