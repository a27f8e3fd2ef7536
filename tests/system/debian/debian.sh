# Each try_NAME does a small piece of work with one of Debian's programs, and checks the result. Arguments: NAME FOLDER.
set -eu -o pipefail
export HOME=$2/$1 TERM=xterm LANG=C.UTF-8 SHELL=/bin/sh
mkdir -p "$HOME"
cd
trap 'kill $(jobs -p) 2> /dev/null || true' EXIT

is() { [ "$1" = "$2" ] || { echo "got '$1', expected '$2'"; exit 1; }; }
# Repeats a command until it succeeds, while the last background job runs.
await() { until "$@" > /dev/null 2>&1; do kill -0 $!; sleep 0.5; done; }

# Runs a command on a terminal. The other arguments are pairs: a pattern to wait for, and the keys to type then.
drive() {
    mkfifo /tmp/keys
    script -qefc "stty rows 40 cols 120; $1" /tmp/shown < /tmp/keys &
    exec 3> /tmp/keys
    for ((i = 2; i < $#; i += 2)); do
        await grep -aE "${!i}" /tmp/shown
        printf %b "${@:i+1:1}" >&3
    done
    wait $!
}

# ---- databases ----

try_redis() {
    redis-server &
    await redis-cli ping
    redis-cli rpush list 1 2 3
    redis-cli bgsave
    await test -f dump.rdb
    redis-cli shutdown nosave
    wait $!
    redis-server &
    await redis-cli -e llen list
    is "$(redis-cli lrange list 0 -1 | xargs)" '1 2 3'
    redis-cli shutdown
    wait $!
}

try_mariadb() {
    USER=$(id -un)
    export MYSQL_UNIX_PORT=/tmp/socket USER
    mariadb-install-db --datadir="$HOME/db"
    mariadbd --datadir="$HOME/db" --user="$USER" &
    await test -S /tmp/socket
    is "$(mariadb -N test -e 'create table t (n int primary key); insert into t select seq from seq_1_to_1000;
                              begin; delete from t; rollback; select sum(n) from t')" 500500
    mariadb-admin shutdown
    wait $!
}

try_sqlite() {
    sqlite3 db 'pragma journal_mode = wal; create table t (n)'
    printf '%s\n' 100 200 | xargs -P2 -I@ sqlite3 db '.timeout 300000' 'insert into t select value from generate_series(1, @)'
    is "$(sqlite3 db 'vacuum; select sum(n) from t; pragma integrity_check' | xargs)" '25150 ok'
}

try_memcached() {
    memcached -u nobody &
    await bash -c ': <> /dev/tcp/127.0.0.1/11211'
    exec 3<> /dev/tcp/127.0.0.1/11211
    printf 'set n 0 0 2\r\n40\r\nincr n 2\r\nquit\r\n' >&3
    is "$(tr -d '\r' <&3 | xargs)" 'STORED 42'
    kill $!
    wait $!
}

# ---- monitors ----

try_sysstat() {
    is "$(mpstat -P ALL 1 1 | grep -c '^Average: *[0-9]')" "$(nproc)"
    pidstat -ur -p $$ | grep " $$ .* bash"
    sar.sysstat -n DEV 1 1 | grep '^Average: *eth0'
    [ "$(< /sys/class/net/eth0/statistics/tx_bytes)" -gt 0 ]
    iostat | grep avg-cpu
    sar.sysstat -r 1 1 | grep '^Average: *[1-9]'
}

try_btop() { drive btop 'script' q; }

try_ncdu() {
    mkdir -p tree/inner
    head -c 300K /dev/urandom > tree/inner/file
    drive 'ncdu tree' '30[0-9]\.[0-9].*KiB' q
}

try_node_exporter() {
    prometheus-node-exporter &
    await curl -fo metrics http://127.0.0.1:9100/metrics
    is "$(grep -c '^node_cpu_seconds_total.*"idle"' metrics)" "$(nproc)"
    grep '^node_memory_MemTotal_bytes [1-9]' metrics
    grep '^node_load1 ' metrics
    grep '^node_network_receive_bytes_total.*eth0"} [1-9]' metrics
    grep '^node_filesystem_size_bytes.*"/data"} [1-9]' metrics
}

# ---- editors and terminals ----

edit() {
    echo world > text
    drive "$1 text" world "$2"
    is "$(< text)" 'hello world'
}

# If a millisecond passes inside Vim's check for typed keys, it waits for the next key, on Linux too. Ctrl-L only redraws.
keep_redrawing() {
    until grep -qas 'text" 1L' /tmp/shown; do sleep 0.5; done
    while printf '\f'; do sleep 0.5; done > /tmp/keys
}

try_vim() {
    keep_redrawing &
    edit vim.basic 'iHELLO \e:%!tr A-Z a-z\r:wq\r'
}

try_nano() { edit nano 'hello \x13\x18'; }
try_emacs() { edit emacs-nox 'hello \x18\x13\x18\x03'; }
try_less() { drive 'seq 5000 | less' 39 '/^4321\r' 4340 q; }

try_screen() {
    export SCREENDIR=/tmp/screens # the package's script would make /run/screen
    screen -DmS work sh -c 'echo ready; read line; echo $line > typed' &
    await screen -S work -X select .
    drive 'screen -r work' ready 'hello\r'
    is "$(< typed)" hello
}

# ---- build tools ----

c_program() { echo 'int puts(const char *); int main(void) { puts("built"); }' > main.c; }

try_git() {
    git config --global user.name Tester
    git config --global user.email tester@example.org
    git init -q first
    seq 1000 > first/numbers
    git -C first add numbers
    git -C first commit -m numbers
    git -C first gc
    git clone "file://$HOME/first" second
    git -C second fsck
    cmp first/numbers second/numbers
}

try_gxx() {
    echo '#include <cstdio>
          int main() { try { throw 42; } catch (int n) { std::printf("%d", n); } }' > main.cc
    g++ -O2 main.cc
    is "$(./a.out)" 42
}

try_cmake() {
    c_program
    printf '%s\n' 'cmake_minimum_required(VERSION 3.20)' 'project(p C)' 'add_executable(main main.c)' > CMakeLists.txt
    cmake -B out
    cmake --build out
    is "$(out/main)" built
}

try_ninja() {
    printf '%s\n' 'rule sort' '  command = sort -r $in > $out' 'build b: sort a' 'build c: sort a b' > build.ninja
    seq 2 > a
    ninja
    is "$(xargs < c), $(ninja)" '2 2 1 1, ninja: no work to do.'
}

try_meson() {
    c_program
    printf '%s\n' "project('p', 'c')" "executable('main', 'main.c')" > meson.build
    meson setup out
    ninja -C out
    is "$(out/main)" built
}

try_autoconf() {
    printf '%s\n' 'AC_INIT([p], [4.2])' 'AC_CONFIG_FILES([version])' AC_OUTPUT > configure.ac
    echo @PACKAGE_STRING@ > version.in
    autoconf
    ./configure
    is "$(< version)" 'p 4.2'
}

try_ccache() {
    c_program
    ccache gcc -c main.c -o first.o
    ccache gcc -c main.c -o second.o
    cmp first.o second.o
    ccache --print-stats | grep -P '_cache_hit\t1$'
}

# ---- science ----

try_scipy() {
    is "$(python3 -c 'from scipy import fft, linalg
print(linalg.solve([[2, 1], [1, 3]], [4, 7]), fft.fft2([[1] * 64] * 64, workers=2)[0, 0].real)')" '[1. 2.] 4096.0'
}

try_pandas() {
    printf '%s\n' k,n a,1 b,2 a,3 > in.csv
    python3 -c 'import pandas; pandas.read_csv("in.csv").groupby("k").sum().to_csv("out.csv.gz")'
    is "$(zcat out.csv.gz | xargs)" 'k,n a,4 b,2'
}

try_matplotlib() {
    is "$(python3 -c 'from matplotlib import pyplot
pyplot.bar([0], [1], color="red")
pyplot.savefig("bar.png")
print(pyplot.imread("bar.png")[240, 320])')" '[1. 0. 0. 1.]'
}

try_scikit_learn() {
    is "$(python3 -c 'from sklearn.cluster import KMeans
print(*sorted(KMeans(2, n_init=2).fit([[0], [2], [10], [12]]).cluster_centers_.flat))')" '1.0 11.0'
}

try_joblib() {
    is "$(python3 -c 'from joblib import Parallel, delayed
print(Parallel(2)(delayed(pow)(n, 2) for n in range(4)))')" '[0, 1, 4, 9]'
}

try_ipython() { drive ipython3 'In \[' '111 * 111\r' 12321 'exit\r'; }

try_r() {
    ln -sf which.debianutils /usr/bin/which # as the script of its package would
    is "$(Rscript -e 'x <- 1:4; y <- unlist(parallel::mclapply(x, function(n) 3 * n + 2)); cat(coef(lm(y ~ x)))')" '2 3'
}

# ---- other tools ----

try_perl() {
    is "$(perl -Mthreads -e '$n = (async { `echo 6` * 7 })->join; dbmopen(%h, "db", 0600) or die $!; $h{n} = $n; dbmclose(%h)' &&
        perl -e 'dbmopen(%h, "db", 0600); print $h{n}')" 42
}

try_ruby() {
    is "$(ruby -rsocket -e 's = TCPServer.new("localhost", 0); fork { s.accept.puts 42 }
                            puts Thread.new { TCPSocket.new("localhost", s.addr[1]).gets }.value; Process.wait')" 42
}

try_gnupg() {
    gpg --batch --passphrase '' --quick-generate-key tester future-default
    is "$(echo secret | gpg --sign --encrypt -r tester | gpg --decrypt)" secret
    gpgconf --kill all
}

try_zstd() {
    seq 100000 > numbers
    zstd --rm numbers
    zstd -d numbers.zst
    seq 100000 | cmp - numbers
}

"try_$1"
echo 'all done'
