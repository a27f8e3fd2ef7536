# String functions for programs that go without the C library.
PLAIN_OBJS := $(patsubst %.c,$(USER)/obj/%.o,$(wildcard user/lib/plain/*.c))
$(PLAIN_OBJS): USER_INCLUDE := -Iuser/lib/plain/include -fno-builtin $(WHOLE)
# The C library has the same copies and fills. It holds only machine code, because the SDK ships it.
PLAIN_COPY := $(USER)/obj/user/lib/plain/copy.o
$(PLAIN_COPY): USER_INCLUDE += -fno-lto -fomit-frame-pointer
$(USER)/libshoal.a: $(PLAIN_COPY)
$(USER)/libplain.a: $(PLAIN_OBJS)
	@rm -f $@
	@llvm-ar rcs $@ $^
-include $(PLAIN_OBJS:.o=.d)
$(PLAIN_OBJS): $(FLAGS)
