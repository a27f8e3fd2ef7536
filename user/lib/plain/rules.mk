# String functions for programs that go without the C library.
PLAIN_OBJS := $(patsubst %.c,$(USER)/obj/%.o,$(wildcard user/lib/plain/*.c))
$(PLAIN_OBJS): USER_INCLUDE := -Iuser/lib/plain/include -fno-builtin $(WHOLE)
$(USER)/libplain.a: $(PLAIN_OBJS)
	@rm -f $@
	@llvm-ar rcs $@ $^
-include $(PLAIN_OBJS:.o=.d)
$(PLAIN_OBJS): $(FLAGS)
