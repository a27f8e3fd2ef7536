# The job server.
$(eval $(call C_PROGRAM,bin/jobd,$(wildcard user/servers/jobs/*.c user/servers/jobs/*/*.c),$(CONTROL_INCLUDE),$(CONTROL_LIBS)))
$(call manifests,user/servers/jobs)
