#!/usr/bin/env bash
# Runs shellcheck, luacheck and eslint on all files that unlinted.txt does not list. `make lint` installs them.
set -euo pipefail
cd "$(dirname "$0")/../.."

# select_files PATTERN sets the array "files", and fails if it is empty.
select_files() {
  mapfile -t files < <(git ls-files --cached --others --exclude-standard "$1" | grep -vxFf internal/dev/unlinted.txt)
  ((${#files[@]} > 0))
}

if select_files '*.sh'; then
  shellcheck "${files[@]}"
fi

if select_files '*.lua'; then
  luacheck --quiet --std lua51 --no-max-line-length --read-globals redis cjson cmsgpack struct bit KEYS ARGV -- "${files[@]}"
fi

if select_files '*.js'; then
  tools=.cache/eslint-10
  [ -x $tools/node_modules/.bin/eslint ] || npm install --silent --no-save --prefix $tools eslint@10 @eslint/js@10 globals@17
  cat >$tools/config.mjs <<'JS'
import js from "@eslint/js";
import globals from "globals";
export default [js.configs.recommended, { languageOptions: { globals: globals.browser } }];
JS
  $tools/node_modules/.bin/eslint --config $tools/config.mjs "${files[@]}"
fi
