#!/bin/bash
# Shares the linker's ThinLTO cache between checkouts. Usage: link_cache.sh restore|store FOLDER
#
# The linker names each file by a hash of its inputs, so a copy from any checkout is valid. It does not check the contents,
# so it never reads the shared cache directly.
set -u -o pipefail
# shellcheck source=tools/build/cache.sh
. "$(dirname "$0")/cache.sh"

folder=$2
entry=$cache_entries/lto.tar.zst
exec 8>"$folder.lock" && flock 8 || exit
case $1 in
restore)
    rm -rf "$folder.new"
    [ -d "$folder" ] || cache_restore "$entry" "$folder" lto 2>/dev/null
    mkdir -p "$folder" && echo lto >"$folder/.key"
    ;;
store)
    # A crash of the host can leave empty files, which would fail the links of every checkout.
    find "$folder" -name 'llvmcache-*' -empty -delete 2>/dev/null
    cache_store "$entry" "$folder" 2>/dev/null || true
    ;;
esac
