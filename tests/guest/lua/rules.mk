# The scripts that test Lua, as /test/lua in the bundle: `lua /test/lua/all.lua`.
LUA_TESTS := $(patsubst tests/guest/lua/%,$(BUILD)/root/test/lua/%,$(filter-out %.mk,$(wildcard tests/guest/lua/*)))
$(BUILD)/root/test/lua/%: tests/guest/lua/%
	@install -D -m 755 $< $@
GUEST_TESTS += run:/test/lua/run
ROOT_FILES += $(LUA_TESTS)
build: $(LUA_TESTS)
