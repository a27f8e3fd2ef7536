-- Allocation, strings, sorting, floating point and file I/O, for `make bench-programs`.
local function tree(depth)
    return depth == 0 and {} or {tree(depth - 1), tree(depth - 1)}
end
for _ = 1, 10 do tree(13) end

local path = os.tmpname()
local file = assert(io.open(path, "w"))
for n = 1, 30000 do
    file:write(("key%d %.3f\n"):format(n * 7919 % 10007, math.sin(n) * math.sqrt(n)))
end
file:close()

local sums, keys = {}, {}
for line in io.lines(path) do
    local key, value = line:match("(%w+) (%S+)")
    if not sums[key] then keys[#keys + 1] = key end
    sums[key] = (sums[key] or 0) + tonumber(value)
end
table.sort(keys)
assert(#keys == 10007 and os.remove(path))
