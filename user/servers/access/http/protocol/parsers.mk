# The libraries that parse HTTP and JSON. Include this file after the server's other libraries, whose variables it extends.
PARSERS := llhttp yyjson
PARSERS_FLAGS := $(patsubst %,-DYYJSON_DISABLE_%=1,WRITER UTILS FAST_FP_CONV) $(patsubst %,-isystem $(THIRD)/%,llhttp/src/include yyjson/src/src)
PARSERS_ARCHIVE := $(ARCHIVES)/parsers/parsers.a
# For the host tests and the fuzz targets.
PARSERS_SANITIZED = $(patsubst %,$(FUZZ)/third/%.o,$(addprefix llhttp/src/src/,api http llhttp) yyjson/src/src/yyjson)

ACCESS_NEEDS += $(PARSERS:%=$(THIRD)/%/src.stamp)
ACCESS_INCLUDE += $(PARSERS_FLAGS)
$(eval $(call THIRD_PARTY_ARCHIVES,parsers,$(ACCESS)/http/protocol/parsers.sh,$(PARSERS),,parsers.a,$(PARSERS_FLAGS)))
