# Output and argument helpers that commands share.
$(eval $(call USER_ARCHIVE,libcli.a,$(wildcard user/lib/cli/*.c),-Iuser/lib/cli/include $(USER_INCLUDE_C) $(USER_INCLUDE_OS),$(IDL_STAMP) $(NEWLIB_STAMP)))
