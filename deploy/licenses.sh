#!/usr/bin/env bash
# Prints the licenses and notices of Go and of each module in the binary. It fails if a module has none.
set -euo pipefail
cd "$(dirname "$0")/.."

print_licenses() {
  local name=$1 dir=$2 file files
  mapfile -t files < <(find "$dir/" -maxdepth 1 -type f -iregex '.*/\(.*licen[sc]e\|copying\|notice\|patents\)[^/]*' ! -name '*.go' | sort)
  ((${#files[@]} > 0)) || { echo "licenses: $name has no license in $dir" >&2; exit 1; }

  for file in "${files[@]}"; do
    printf '\n==== %s: %s\n\n' "$name" "${file##*/}"
    cat "$file"
  done
}

modules=$(GOFLAGS=$(<deploy/goflags) CGO_ENABLED=0 GOOS=linux go list -deps \
  -f '{{with .Module}}{{if not .Main}}{{.Path}} {{.Version}} {{.Dir}}{{end}}{{end}}' ./agent/cmd/framedb | sort -u)

# Debian's Go has its license among the documents of the package.
root=$(go env GOROOT)
if [ -f "$root/LICENSE" ]; then
  print_licenses "Go $(go env GOVERSION)" "$root"
else
  print_licenses "Go $(go env GOVERSION)" "$(go list -m -f '{{.Dir}}' golang.org/x/sys)" # which has the same text
fi

while read -r path version dir; do
  [ -z "$path" ] || print_licenses "$path $version" "$dir"
done <<<"$modules"
