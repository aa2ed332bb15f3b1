#!/usr/bin/env bash
# worker.sh DIR makes what the workers of jobs need in a lab: DIR/packages has the Python client with NumPy and Pillow,
# and DIR/packages/python has Python.
# The image DIR/worker.tar is empty, because its pods mount these and this machine's /usr. That spares each node a large import.
set -euo pipefail
out=$1
cd "$(dirname "$0")"
# shellcheck source=/dev/null
. lab/lib/env.sh

# Debian's Python is too old for the client. conda-forge's still runs after it has been copied.
release=$(<../../../../.python-version)
cached=$KUBELAB_CACHE/worker-$release
if [ ! -e "$cached/done" ]; then
  rm -rf "$cached"
  micromamba create -y -q -p "$cached/python" --override-channels -c conda-forge "python=$release" pip
  "$cached/python/bin/python3" -m pip install -q --disable-pip-version-check --target "$cached/packages" numpy pillow
  touch "$cached/done"
fi

cp -a "$cached/packages" "$out/packages"
cp -a "$cached/python" "$out/packages/python"
cp -r ../../../../client/python/src/framedb "$out/packages/"
chmod -R a+rX "$out/packages"

"$BIN/mkimage" -ref localhost/worker:e2e -o "$out/worker.tar" -env PYTHONPATH=/packages -env PATH=/packages/python/bin:/usr/bin \
  -link target=usr/lib,dst=/lib -link target=usr/lib64,dst=/lib64
