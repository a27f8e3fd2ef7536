# The address server.
$(eval $(call C_PROGRAM,bin/addressd,$(wildcard user/servers/address/*.c),-D_GNU_SOURCE $(CONTROL_INCLUDE),$(CONTROL_LIBS)))
$(call manifests,user/servers/address)
