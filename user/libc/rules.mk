# The C library: newlib, and libshoal.a with the system layer below it.
$(NEWLIB_STAMP): tools/build/newlib.sh tools/build/fetch.sh $(shell find user/libc/newlib -name '*.h')
	@mkdir -p $(BUILD)
	@tools/build/newlib.sh $@
$(NEWLIB_LIBS): $(NEWLIB_STAMP) ;

LIBC_SOURCES := $(wildcard user/libc/*.[cS] user/libc/*/*.[cS])
$(eval $(call USER_ARCHIVE,libshoal.a,$(LIBC_SOURCES),\
  -iquote user/libc $(USER_INCLUDE_C) $(USER_INCLUDE_OS),$(IDL_STAMP) $(NEWLIB_STAMP)))
build: $(USER)/libshoal.a

# Parts of the C library that newlib lacks or gets wrong. They go into libshoal.a, which is linked before newlib.
MUSL := $(THIRD)/musl/src
MUSL_SCANF := stdio/vfscanf internal/shgetc internal/intscan internal/floatscan
MUSL_LONG_DOUBLE := $(addprefix x86_64/,fabs fmod llrint lrint remainder remquo rint) \
  __cos __invtrig __math_invalid __polevl __rem_pio2 __sin __tan acos acosh asin asinh atan atan2 atanh cbrt ceil copysign cos cosh \
  erf exp exp2 expm1 fdim floor fma fmax fmin frexp ilogb ldexp lgamma llround log log10 log1p log2 logb lround modf nearbyint \
  nextafter pow round scalbln scalbn sin sinh tan tanh tgamma trunc
MUSL_PARTS := $(MUSL_SCANF) $(addprefix regex/,glob regcomp regexec regerror tre-mem) misc/dirname misc/getopt misc/getopt_long \
  misc/nftw legacy/ftw search/insque search/lsearch \
  $(MUSL_LONG_DOUBLE:%=math/%l) math/__rem_pio2_large
MUSL_OBJS := $(MUSL_PARTS:%=$(USER)/obj/musl/%.o)

$(MUSL_SCANF:%=$(USER)/obj/musl/%.o): MUSL_FLAGS := -DMUSL_SCANF
$(MUSL_OBJS): $(USER)/obj/musl/%.o: $(THIRD)/musl/src.stamp $(FLAGS) $(wildcard user/libc/musl/*.h) | $(NEWLIB_STAMP)
	@mkdir -p $(@D)
	@$(CLANG) $(USER_CFLAGS) -w -D_GNU_SOURCE $(MUSL_FLAGS) $(USER_INCLUDE_C) -iquote $(MUSL)/src/internal \
	  -iquote $(MUSL)/arch/generic -include user/libc/musl/adapt.h -c $(MUSL)/src/$*.c -o $@

# newlib's printf with numbered arguments, long double and %m.
NEWLIB_REPAIR := user/libc/repair.sh tools/build/edit_source.sh
NEWLIB_STDIO := $(THIRD)/newlib/src/newlib/libc/stdio
PRINTF_OBJS := $(addprefix $(USER)/obj/newlib/,vfprintf.o svfprintf.o svfiprintf.o)
$(USER)/obj/newlib/svfiprintf.o: PRINTF_FLAGS := -DSTRING_ONLY -DINTEGER_ONLY # defines the tables that all three use
$(USER)/obj/newlib/svfprintf.o: PRINTF_FLAGS := -DSTRING_ONLY
$(PRINTF_OBJS): $(NEWLIB_REPAIR) $(NEWLIB_STAMP) $(FLAGS) user/libc/rules.mk
	@mkdir -p $(@D)
	@$< $(NEWLIB_STDIO)/vfprintf.c $(@:.o=.c)
	@$(CLANG) $(USER_CFLAGS) -w -fno-builtin -D_COMPILING_NEWLIB -D_LIBC -D_WANT_IO_POS_ARGS -D_GLIBC_EXTENSION $(PRINTF_FLAGS) \
	  -D_WANT_IO_LONG_DOUBLE -D_ldtoa_r=libc_decimal_digits \
	  -isystem user/libc/newlib -isystem $(NEWLIB)/include -iquote $(NEWLIB_STDIO) -c $(@:.o=.c) -o $@

# Parts of newlib with small repairs. _GLIBC_EXTENSION gives fopen the mode letter e.
REPAIRED := string/strerror string/strsignal time/tzset_r time/tzvars stdio/flags stdio/fopen \
  $(addprefix stdlib/,ldtoa setenv_r strtol strtoul strtoll strtoull strtoimax strtoumax)
REPAIRED_OBJS := $(REPAIRED:%=$(USER)/obj/newlib/%.o)
$(REPAIRED_OBJS): $(USER)/obj/newlib/%.o: $(NEWLIB_REPAIR) $(NEWLIB_STAMP) $(FLAGS)
	@mkdir -p $(@D)
	@$< $(NEWLIB_STDIO)/../$*.c $(@:.o=.c)
	@$(CLANG) $(USER_CFLAGS) -w -D_COMPILING_NEWLIB -D_GLIBC_EXTENSION -DREENTRANT_SYSCALLS_PROVIDED -DMISSING_SYSCALL_NAMES \
	  -isystem user/libc/newlib -isystem $(NEWLIB)/include \
	  -iquote $(NEWLIB_STDIO)/../$(*D) -c $(@:.o=.c) -o $@

$(USER)/libshoal.a: $(MUSL_OBJS) $(PRINTF_OBJS) $(REPAIRED_OBJS)
