# Both sides of a look at another process's files through /proc. It runs on Linux too.
#
#     job_files.sh hold FOLDER       fills the new folder, prints its pid, and waits
#     job_files.sh look FOLDER PID   prints what each route leads to
#     job_files.sh try FOLDER PID    prints the routes that are open
folder=$2 proc=/proc/$3
case $1 in
hold)
    mkdir -p "$folder/inner" && cd "$folder" || exit
    echo noted >inner/note
    ln -s inner/note link
    cp /bin/sleep napper
    cp /lib/x86_64-linux-gnu/libc.so.6 .
    exec 6</bin/sleep 7<inner/note 8<inner
    echo $$
    LD_LIBRARY_PATH=$folder exec ./napper 1000
    ;;
look)
    until [ "$(readlink "$proc/exe")" = "$folder/napper" ] && grep -q libc "$proc/maps"; do sleep 0.2; done
    same() { [ "$(md5sum <"$1")" = "$(md5sum <"$2")" ] && echo same; }
    echo links "$(readlink "$proc/root" "$proc/cwd" "$proc/fd/7" "$proc/fd/8" | tr '\n' ' ')"
    # shellcheck disable=SC2046 # it joins the lines
    echo notes $(cat "$proc/root$folder/link" "$proc/cwd/inner/../link" "$proc/fd/7" "$proc/fd/8/note" "$proc/root/../$folder/link")
    echo exe "$(same "$proc/exe" /bin/sleep)" fd "$(same "$proc/fd/6" /bin/sleep)"
    for path in $(grep -o "$folder/.*" "$proc/maps" | sort -u); do
        echo mapped "$path" "$(head -c4 "$proc/root$path" | tail -c3)"
    done
    # shellcheck disable=SC2046 # it joins the lines
    echo tree $(find "$proc/cwd/" -mindepth 1 -printf '%P\n' | sort)
    echo mounts "$(cat "$proc/root/proc/sys/kernel/ostype")" "$(stat -c %F "$proc/root/dev/null")"
    echo new >"$proc/cwd/made" && mv "$proc/cwd/made" "$proc/fd/8/" && cat "$proc/cwd/inner/made" && rm "$proc/cwd/inner/made"
    cat "$proc/cwd/absent" 2>&1 | grep -o 'No such file'
    ;;
try)
    for route in exe maps fd/6 fd/7 fd/8/note cwd/link "root$folder/link" root/bin/sleep; do
        head -c1 "$proc/$route" >/dev/null 2>&1 && echo "$route"
    done
    ls "$proc/root/" >/dev/null 2>&1 && echo root
    ;;
esac
exit 0
