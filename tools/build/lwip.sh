#!/bin/bash
# Puts lwIP's source with Shoal's patches into $OUT. tools/build/third_party.sh runs it.
cp -r build/third_party/lwip/src/{src,test,contrib} "$OUT"
tools/build/apply_patches.sh lwip "$OUT"
