#!/bin/sh
# Compiles through ccache. Usage: ccache.sh COMPILER ARG...
# The key also lists each of $NAMESAKES (tools/mk/compile.mk) that lies below a folder in which the compiler looks for headers.
previous='' dependencies=''
for argument; do
    [ "$previous" != -o ] || dependencies=${argument%.*}.d
    previous=$argument
    case $argument in
    */include) continue ;;
    -I?*) folder=${argument#-I} ;;
    *.c | *.S) folder=${argument%/*} ;;
    -*) continue ;;
    *) folder=$argument ;;
    esac
    for header in ${NAMESAKES-}; do
        case $header in
        "$folder"/*) export CCACHE_NAMESPACE="${CCACHE_NAMESPACE-}:$header" ;;
        esac
    done
done
# ccache cannot read an entry back if its namespace is longer than this.
[ "${#CCACHE_NAMESPACE}" -le 255 ] || CCACHE_NAMESPACE=$(echo "$CCACHE_NAMESPACE" | sha256sum)
# ccache fails when it cannot write to its folder, so after any failure or message the compiler runs by itself.
messages=$(ccache "$@" 2>&1) && [ -z "$messages" ] || exec "$@"
# An entry that was stored with an empty dependency file fits every state of the headers, and would stay in use permanently.
[ ! -e "$dependencies" ] || [ -s "$dependencies" ] || CCACHE_RECACHE=1 exec ccache "$@"
