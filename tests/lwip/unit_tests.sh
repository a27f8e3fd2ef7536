#!/bin/bash
# Runs lwIP's own unit tests on the patched source. The patches switch their options on for these tests.
set -eu -o pipefail

copy=$(mktemp -d)
trap 'rm -rf "$copy"' EXIT
cp -r "${BUILD:-build}"/lwip/* "$copy"
cd "$copy/contrib/ports/unix/check"
# Some tests call htonl and htons, which lwIP's Unix port leaves to the C library without declaring them.
env -u MAKEFLAGS make -s CC='clang -w -Wno-error=implicit-function-declaration' lwip_unittests
./lwip_unittests
