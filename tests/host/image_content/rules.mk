# Each test includes the file that it tests, since their mocks differ.
HOST_FLAGS_image_content = -D_GNU_SOURCE -ffunction-sections $(FAKE_KERNEL_FLAGS) -iquote user/servers/images \
  $(IMAGES_INCLUDE) $(VFS_INCLUDE)
HOST_SRCS_image_content := lib/base/format.c
HOST_LIBS_image_content := -Wl,--gc-sections
HOST_NEEDS_image_content := $(IDL_STAMP)
