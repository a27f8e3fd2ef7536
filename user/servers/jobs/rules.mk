# The job server.
JOBD_SOURCES := $(wildcard $(addprefix user/servers/jobs/,*.c */*.c */*/*.c))
$(eval $(call C_PROGRAM,bin/jobd,$(JOBD_SOURCES),-iquote user/servers/jobs $(CONTROL_INCLUDE),$(CONTROL_LIBS)))
$(call manifests,user/servers/jobs)
