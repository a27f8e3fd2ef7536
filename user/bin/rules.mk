# Commands: user/bin/NAME.c or user/bin/NAME/*.c is bin/NAME (see FOUND_PROGRAM in tools/mk/program.mk).
include $(wildcard user/bin/*/rules.mk)

CLI := -Iuser/lib/cli/include -Iuser/sdk/include
$(foreach file,$(wildcard user/bin/*.c),\
  $(eval $(call FOUND_PROGRAM,$(basename $(notdir $(file))),$(file),$(CLI),$(USER)/libcli.a $(USER)/libcluster.a)))
$(foreach name,$(call folders_with_c,user/bin),\
  $(eval $(call FOUND_PROGRAM,$(name),$(wildcard user/bin/$(name)/*.c),-Iuser/bin/$(name) $(CLI),$(USER)/libcli.a $(USER)/libcluster.a)))
