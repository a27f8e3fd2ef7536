# Sources of others: $(THIRD)/NAME/src, unpacked from the distribution's source packages. Depend on $(THIRD)/NAME/src.stamp.
$(THIRD)/%/src.stamp:
	@tools/build/fetch.sh $*
.PRECIOUS: $(THIRD)/%/src.stamp
