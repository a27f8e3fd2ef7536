# Figures in instructions; tests/bench runs it under -icount.
$(eval $(call PLAIN_PROGRAM,test/bench_kernel,tests/bench/guest/kernel.c tests/guest/kernel/guest.c,-Itests/guest/kernel))
$(eval $(call PLAIN_PROGRAM,test/bench_pairs,tests/bench/guest/pairs.c tests/guest/kernel/guest.c,-Itests/guest/kernel))
$(eval $(call PLAIN_PROGRAM,test/bench_faults,tests/bench/guest/faults.c tests/guest/kernel/guest.c,-Itests/guest/kernel))
