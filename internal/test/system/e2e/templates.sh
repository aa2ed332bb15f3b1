#!/usr/bin/env bash
# Runs the tests that only render the chart and compare it with kustomize. They need Helm, but no lab and no root.
# Arguments are flags of go test. E2E_BINARY may name a framedb of this checkout, which is otherwise built.
set -euo pipefail
cd "$(dirname "$0")"
PATH=$PATH:$(bash -c '. lab/lib/env.sh && echo "$KUBELAB_CACHE"')/bin
command -v helm >/dev/null || lab/build.sh

GOFLAGS=$(<../../../../deploy/goflags)
export GOFLAGS GOWORK=off CGO_ENABLED=0 E2E_TEMPLATES=1
if [ -z "${E2E_BINARY:-}" ]; then
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  export E2E_BINARY=$work/framedb
  ../../../../deploy/build.sh e2e "$E2E_BINARY"
fi
go test -count 1 -vet=off -tags e2e -run '^TestChart' "$@" .
