--- loop
local s = 0 for i = 1, 1000 do s = s + i % 7 end return s
--- arithmetic
local a, b, n = tonumber(ARGV[1]), 1.5, 0
for i = 300, 1, -1 do local x = (a * i + b) / 3 - i ^ 2 if x > a or x <= -5000 then n = n + x % 11 else n = n - -b end end
while a < 500 do a = a + 1 end
repeat local d = b * 2 b = d until d >= 1e6
return {tostring(n), a, b}
--- table loops
local t, s = {}, 0
for i = 1, 500 do t[i] = i * 2 end
for i = 1, #t do s = s + t[i] end
for i = 2, #t do t[i - 1], t[i] = t[i], t[i - 1] end
return {s, t[1], t[500]}
--- records
local list, s = {}, 0
for i = 1, 100 do list[#list + 1] = {id = i, name = 'n', score = i / 2} end
for _, r in ipairs(list) do r.score = r.score + r.id if r.name == 'n' then s = s + r.score end end
return s
--- calls
local function fib(n) if n < 2 then return n end return fib(n - 1) + fib(n - 2) end
return fib(13)
--- closures
local function counter(n) return function(by) n = n + by return n end end
local s = 0
for i = 1, 100 do local c = counter(i) c(1) s = s + c(2) + (function() return i end)() end
return s
--- methods
local C = {} C.__index = C
function C.new(x) return setmetatable({x = x}, C) end
function C:add(y) self.x = self.x + y return self end
local o = C.new(1) for i = 1, 200 do o:add(i):add(1) end return o.x
--- varargs
local function count(...) return select('#', ...), ... end
local function pass(a, ...) local t = {...} return count(a, #t, ...) end
local s = 0 for i = 1, 100 do local n, a, b = pass(i, 2, nil, 4) s = s + n + a + b end return s
--- pairs
local t, s = {}, 0
for i = 1, 100 do t['field' .. i] = i end
for _ = 1, 3 do for k, v in pairs(t) do s = s + v + #k end end
return {s, next(t)}
--- ipairs
local t, s = {}, 0
for i = 1, 200 do table.insert(t, i) end
for _ = 1, 3 do for i, v in ipairs(t) do s = s + i * v end end return s
--- strings
local t = {} for i = 1, 100 do t[#t + 1] = 'k:' .. i .. ':' .. string.format('%05d', i) end return #table.concat(t, ',')
--- string functions
local s, n = 'The quick brown fox', 0
for i = 1, 50 do
  n = n + #s:sub(2, i) + s:byte(i % 10 + 1) + #s:upper() + #s:lower() + s:len() + #s:rep(2) + #s:reverse() + #string.char(65, 66)
end
return n
--- patterns
local s, n = ('user:1234:name=alice; '):rep(10), 0
for _ = 1, 5 do
  for k, v in s:gmatch('(%a+)=(%w+)') do n = n + #k + #v end
  n = n + s:find('name', 1, true) + s:find('%d+:') + #s:match('^([^:]+):(%d+)') + #s:gsub('%s+', '_')
  n = n + #s:gsub('%d', function(d) return d + 1 end) + #s:gsub('(%a+):', '<%1>') + #s:gsub('%a+', {user = 'u'})
end
return n
--- format
local r for i = 1, 50 do r = string.format('%s:%d %.2f %5s %x %g', 'key', i * 1000, i / 3, 'ab', i, i / 8) end return r
--- sort
local a, b = {}, {}
for i = 1, 100 do a[i] = i * 7919 % 101 b[i] = {k = 'v' .. a[i]} end
table.sort(a) table.sort(b, function(x, y) return x.k > y.k end)
return {a[1], a[100], b[1].k}
--- insert and remove
local t = {}
for i = 1, 100 do table.insert(t, 1, i) end
for i = 1, 50 do table.remove(t, 1) table.remove(t) table.insert(t, 'x') end
return table.concat(t, ' ')
--- unpack
local t, n = {}, 0 for i = 1, 100 do t[i] = i end
for i = 1, 20 do n = n + select('#', unpack(t)) + math.max(unpack(t, 1, 10)) + #{unpack(t)} end return n
--- cmsgpack
local v, s = {id = 12345, name = 'a name', opts = {attempts = 3, delay = 1.5, tags = {'a', 'b', 'c'}}, on = true}
for _ = 1, 20 do s = cmsgpack.pack(v) v = cmsgpack.unpack(s) end return s
--- cjson
local s = '{"id":12345,"name":"a \\"name\\"","n":-1.25e2,"tags":["a","b",null,true],"in":{"x":1.5,"y":"' .. ('z'):rep(200) .. '"}}'
for _ = 1, 20 do s = cjson.encode(cjson.decode(s)) end return s
--- cjson arrays
local t = {} for i = 1, 200 do t[i] = i * 37.25 end return #cjson.decode(cjson.encode(t))
--- struct
local n = 0
for i = 1, 50 do local a, b, c = struct.unpack('>I4dc3', struct.pack('>I4dc3', i, i / 2, 'abc')) n = n + a + b + #c end return n
--- bit
local h = 5381 for i = 1, 200 do h = bit.band(bit.bxor(bit.lshift(h, 5) + h, i), 0xffffff) end return bit.tohex(h)
--- math
local n = 0 for i = 1, 200 do n = n + math.floor(i / 3) + math.max(i, 50) + math.min(i, 9) + math.abs(-i) + math.sqrt(i) end return n
--- conversions
local n = 0
for i = 1, 100 do n = n + tonumber(tostring(i * 1001)) + tonumber(tostring(i / 8)) + ('1' .. i) if type(n) ~= 'number' then break end end
return n
--- pcall
local n = 0 for i = 1, 100 do local ok, v = pcall(function(x) return x + 1 end, i) n = n + v end return n
--- commands
local t = {} for i = 1, 100 do t[i] = 'member:' .. i end
for i = 1, 10 do redis.call('echo', i * 1000.5) end
redis.call('del', KEYS[1]) redis.call('rpush', KEYS[1], unpack(t))
return redis.call('lrange', KEYS[1], 0, -1)
--- edge: numbers as text
local r = {}
for _, x in ipairs{0, -0, 1e14, 1e14 - 1, -1e14, 1e15, 2^53, 2^63, 0.1, 1e-3, 1e-4, 9.99999999999999e-5, 1e-5, 1/3, 1e13 + 0.5,
    99999999999999.9, 1/0, -1/0, 0/0, 5e-324, 123456.789, -2.5} do
  r[#r + 1] = x .. '|' .. tostring(x) .. table.concat({x, x}, ',') .. cmsgpack.pack(x == x and x) .. tostring(select(2, pcall(cjson.encode, x))) ..
    string.format('%d %5d %-5d| %05d %+d %.3d %x %g %.14g %.17g %#g %G %f %.0f %8.2f %e %s', x, x, x, x, x, x, x, x, x, x, x, x, x, x, x, x, x)
  r[#r + 1] = redis.call('echo', x)
end
for _, s in ipairs{'', '0', '-0', '007', '-', '.', '1.', '.5', '1.5.', '1e3', ' 1 ', '0x10', '1_0', '999999999999999', '9999999999999999',
    '0.1234567890123456789', '12345678.1234567', '-1.25', '1\0x', 'inf', '+1', '1e', '--1', '1-'} do
  r[#r + 1] = tostring(tonumber(s)) .. tostring(select(2, pcall(cjson.decode, s))) .. tostring(select(2, pcall(cjson.decode, '[' .. s .. ']')) ~= nil)
end
return r
--- edge: errors
local r, t = {}, {}
for _, f in ipairs{
  function() return 1 + t end, function() local n = 1 return n
    *
    t.x end, function() return #t + {} * 2 end, function() return 1 < 'a' end, function() local i = 2 return t >= i end,
  function() return -t end, function() return #5 end, function() return 'a' .. t .. 1 end, function() return t.x.y end,
  function() t.x.y = 1 end, function() t[nil] = 1 end, function() t[0/0] = 1 end, function() local i = 1 return i[1] end,
  function() local i = 1 i() end, function() t:nope() end, function() return nope end, function() nope = 1 end,
  function() for i = 'a', 2 do end end, function() for i = 1, {} do end end, function() for i = 1, 2, t do end end,
  function() for k in 5 do end end, function() for k in next, 5 do end end, function() for k in next, t, 'x' do end end,
  function() for k in ipairs(t), 5 do end end, function() for k in ipairs(t), t, 'x' do end end,
  function() ('x'):rep() end, function() string.rep() end, function() return ('x').rep(t) end, function() string.x = 1 end,
  function() string[1] = 1 end, function() table.insert(string, 1) end, function() setmetatable(string, {}) end,
  function() error('a', 2) end, function() local function g() error('b', 2) end return g() end,
  function() local function g() error('c', 3) end local function h() return g() end h() end,
  function() return setmetatable({}, {__index = string.rep}).x end, function() type(1) return setmetatable({}, {__add = bit.band}) + 1 end,
  function() table.sort({3, 1, 2, 4, 5}, function() return true end) end, function() table.sort({1, 'a'}) end,
  function() return table.concat({1, {}}) end, function() return ('a'):find('[a') end, function() return ('%y'):format(1) end,
  function() return cjson.decode('{"a" 1}') end, function() return cjson.decode('[1,]') end, function() return cjson.decode('"a\\q"') end,
  function() return cjson.decode('{"a":1}}') end, function() return cjson.decode('"abc') end, function() return cjson.encode({[t] = 1}) end,
  function() return cmsgpack.unpack('\146\1') end, function() return redis.call(t) end, function() return redis.call('fail') end,
} do r[#r + 1] = select(2, pcall(f)) end
r[#r + 1] = select(2, xpcall(function() local x = nil + 1 end, function(e) return tostring(e) .. select(2, pcall(error, 'h', 4)) end))
return r
--- edge: metamethods
local mt, log = {}, {}
for _, e in ipairs{'add', 'sub', 'mul', 'div', 'mod', 'pow', 'unm', 'concat', 'lt', 'le', 'eq', 'call', 'index', 'newindex'} do
  mt['__' .. e] = function(a, b, c) log[#log + 1] = e .. type(a) .. type(b) .. type(c) return e == 'mul' and a or e == 'div' and '8' or e ~= 'mod' and 7 or nil end
end
local a, b, n = setmetatable({1}, mt), setmetatable({}, mt), 3
local r = {a + 1, n - a, a * 2 + n, a / 2 * 2, tostring(a % n), 2 ^ a, -a, 1 .. a .. 'x' .. 2, a < b, a >= b, a == b, a ~= n, a(1, 2), a.x, a[1], a[n], n + 1 == 4}
a.y = 1 a[1] = 2 a[n] = 3 a[1] = nil a[1] = 4
for k in setmetatable({}, {__call = function(_, _, k) if not k then return 1 end end}) do r[#r + 1] = k end
return {r, log}
--- edge: variables
local r, a, b, c = {}, 1, 2
a, b = b, a
local d = a + b
for i = 1, 3 do local j = i * 2 d = d + j i = i .. '' r[#r + 1] = i end
for i = '1', '2' do r[#r + 1] = function() return i end end
for i = 1, 0 do d = 0 end
for i = 1, 2, 0.5 do i = i + 1 r[#r + 1] = tostring(i) end
local e, g = 5, 6 local h = e + 1 local k = h * 2 for _ = 1, 2 do k = h + 1 h = e e = '9' end
local m, n = 1, (function() end)() local o = 1 o, g = (function() return 'o', 'g' end)()
local p = 1 local p = p + 1 local q = 3 q, p = p
local v1, v2, v3, v4, v5, v6, v7, v8, v9 = 1, 2, 3, 4, 5, 6, 7, 8, 9
local w1 = 1 local w2 = w1 + 1 local w3 = w2 + 1 local w4 = w3 + 1 local w5 = w4 + 1 local w6 = w5 + 1 local w7 = w6 + 1 local w8 = w7 + 1
local x1 = w8 + 1 local x2 = x1 + 1 local x3 = x2 + 1 local x4 = x3 + 1 local x5 = x4 + 1 local x6 = x5 + 1 local x7 = x6 + 1 local x8 = x7 + 1
local y1 = x8 + 1 local y2 = -y1 for i = 1, 2 do y2 = y2 + i + v9 end
local t, i = {}, 1 i, t[i], t.x = i + 1, 20, 30, 40
local function old(...) return arg.n, arg[1] end
local function few(x, y, z) local l return z, l end
return {r[1], r[4](), r[6], a, b, tostring(c), d, k, h, m, tostring(n), o, g, tostring(p), q, w1, y2, t[1], i, {old(4, 5)}, {few(1, 2, 3, 4, 5)},
  tostring(few(1)), not a, a and b or c, nil == false, 0/0 == 0/0, 0/0 < 1, not (0/0 >= 1), -5 % 3, 5 % -3, tostring(5 % 0), (a < b) == (b < a)}
--- edge: table layout
local t, r = {10, 20, [2] = 'k', x = 1, 30, unpack{40, 50}}, {}
for i = 1, 60 do t[i * 64] = i t[i + 0.5] = i t[('k'):rep(40) .. i .. ('k'):rep(40)] = i t[{}] = i end
t[true], t[false], t[-0], t[('long'):rep(100)], t[type] = 1, 2, 3, 4, 5
for k, v in pairs(t) do r[#r + 1] = tostring(k):sub(1, 44) if v == 7 or v == 20 then t[k] = nil end end
for i = 1, 60 do t[i] = t[i * 64] t[i * 64] = nil end
local n, u = 0, {a = 1, b = 2, c = 3}
pcall(function() for k in pairs(u) do n = n + 1 if n < 20 then u[k .. n] = n u[n] = n end end end)
local back = {} for i = 20, 1, -1 do back[i] = i end back[7] = nil
for i, v in ipairs(back) do back[i + 1] = i < 25 and v or nil end
return {r, #t, n, #back, table.maxn(t), cjson.encode(u), cmsgpack.pack(u), {map = u}, tostring(function() end), collectgarbage('count') * 1024}
--- edge: coroutines
local function keep(...) coroutine.yield(1) return ... end
local co = coroutine.create(function(...) local r = {keep(coroutine.yield(...))} return r, ... end)
local r = {{coroutine.resume(co, 'a', 2000)}, {coroutine.resume(co, 'b', 'c')}, {math.max(1, 2, 3, 4)}, {coroutine.resume(co)}, {coroutine.resume(co)}}
for v in coroutine.wrap(function() for i = 1, 3 do coroutine.wrap(function() coroutine.yield() end)() coroutine.yield(i) end end) do r[#r + 1] = v end
r[#r + 1] = {pcall(coroutine.wrap(function() error('in', 1) end))}
r[#r + 1] = {pcall(coroutine.wrap(function() pcall(coroutine.yield) string.rep() end))}
return r
--- edge: long texts
local s = ('ab/"\n'):rep(8000)
return {#cjson.decode(cjson.encode(s)), #cjson.decode('"' .. ('x'):rep(70000) .. '"'), #(s .. 1 .. s), #s:upper(), #s:gsub('b', '%0%0'), #s:match('.*'),
  #('%s%q'):format(s, s), #table.concat({s, s}, s), s == s:sub(1), s < s .. 'x', #redis.call('echo', s), #cmsgpack.pack(s), ('%5s|%.2s|%s'):format('a', 'abc', 'a\0b'),
  s:find('%f[%w]%w+'), ('(a(b))'):match('%b()'), ('aa'):match('()(a)%2'), ('Ab1 _'):gsub('[%u%D]', '.'), loadstring('return ...')(4)}
--- edge: many values
local t = {} for i = 1, 7000 do t[i] = i end
local function pass(n, ...) if n == 0 then return ... end return pass(n - 1, ...) end
local function nest(n, ...) if n == 0 then return select('#', ...) end return nest(n - 1, 1, ...) + 1 end
return {select(-1, pass(4, unpack(t))), nest(4, unpack(t)), #redis.call(unpack(t))}
--- limit: recursion
local n = 0 local function f(a) n = n + 1 return 1 + f(a) end return {select(2, pcall(f)), n}
--- limit: nested syntax
local n = 0
local function f() n = n + 1 do if n then for i = 1, 1 do while true do repeat
  local x = {-((1 + (2 * #{('x'):rep(not (n < 1 or n .. type(f())))})))} until true end end end end end
return {select(2, pcall(f)), n}
--- limit: library calls
local n = 0 local function f() n = n + 1 for _ in pairs{} do end for _ in ipairs{} do end f() end return {select(2, pcall(f)), n}
--- limit: steps
local function f(n) return f(n + 1) end f(1)
--- limit: memory
local s = ('x'):rep(1000) local t = {s:rep(300000)}
--- library: small
redis.register_function('f', function(keys, args) return redis.call('echo', args[1]) end)
--- library: changes its variables
local count, config, list, log = 0, {limit = 5000, inner = {name = 'a' .. 1}}, {3, 1, 2}, redis.log
local byTable, cycle = {[config] = {1}}, {}
cycle.self = cycle
for i = 1, 40 do list[#list + 1] = i * 1000 end
local function bump() count = count + 1 return count end
bump() log(redis.LOG_NOTICE, 'loaded', count)
local a, b, raw, sorted, popped, swapped, plain = 1, 2, {}, {3, 2, 1}, {1, 2}, {1, 2}, {}
redis.register_function('other', function() end)
redis.register_function{function_name = 'f', flags = {'no-writes'}, callback = function(keys, args)
  local before = cjson.encode{count, config, list, byTable[config], a, b, raw, sorted, popped, swapped, tostring(plain.x), tostring(cycle.self)}
  bump() config.limit = config.limit + 1 config.inner.name = args[1] config[args[1]] = {} list[1] = 2000.5 table.insert(list, {})
  next(byTable).viaKey = 1 byTable[config][1] = nil cycle.self.self = nil a, b = b, {}
  rawset(raw, 'k', 1) table.sort(sorted) table.remove(popped) swapped[1], swapped[2] = swapped[2], swapped[1]
  setmetatable(plain, {__index = function() return 1 end})
  coroutine.wrap(function() count = count + 10 coroutine.yield() end)()
  return {before, count, tostring({}), collectgarbage('count') * 1024}
end}
--- library: fails after a change
local t = {n = 1}
redis.register_function('f', function() t.n = t.n + 1 error('n is ' .. t.n) end)
--- library: keeps an iterator
local words = ('a b c'):gmatch('%a')
redis.register_function('f', function() return words() end)
--- library: registers late
local register = redis.register_function
register('f', function() register('g', function() end) end)
--- library: large
local names = {}
for i = 1, 300 do
  local own = {id = i}
  names[i] = 'f' .. i
  redis.register_function(names[i], function() return own.id end)
end
redis.register_function('f', function(keys, args) return {#names, names[300], args[1]} end)
--- library: lacks the function
redis.register_function('g', function() end)
