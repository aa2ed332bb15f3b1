#!/usr/bin/env bash
# Chromium, in which make test opens the agent's page. Running FrameDB does not
# need it. Debian has it as a package; elsewhere this names what to install.
set -euo pipefail

command -v chromium >/dev/null && exit 0
if ! command -v apt-get >/dev/null; then
  echo "missing: chromium. Install it with your system's package manager, so that a program of this name is on the PATH" >&2
  exit 1
fi
as_root=()
if [ "$(id -u)" -ne 0 ]; then
  command -v sudo >/dev/null || { echo "missing: chromium. Run as root: apt-get install chromium" >&2; exit 1; }
  as_root=(sudo)
fi
echo "installing with apt-get: chromium"
export DEBIAN_FRONTEND=noninteractive
"${as_root[@]}" apt-get update -q
"${as_root[@]}" apt-get install -q -y --no-install-recommends chromium
