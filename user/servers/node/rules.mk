# The node server.
$(eval $(call C_PROGRAM,bin/noded,$(wildcard user/servers/node/*.c),-D_GNU_SOURCE $(CONTROL_INCLUDE),$(CONTROL_LIBS)))
$(call manifests,user/servers/node)
