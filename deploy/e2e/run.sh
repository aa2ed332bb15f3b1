#!/usr/bin/env bash
# Builds the agent and the tests, makes an image of the agent, and runs the tests in a lab of three nodes.
# run.sh [go test flags], such as -run TestFaults or -v. E2E_SHELL=1 gives a shell in the lab instead.
set -euo pipefail
cd "$(dirname "$0")"
root=../..
if [ "${E2E_SKIP:-}" = 1 ]; then echo "e2e: SKIPPED, because E2E_SKIP=1" >&2; exit 0; fi
fail() { echo "e2e: FAILED: $1. To go without the Kubernetes tests, set E2E_SKIP=1" >&2; exit 1; }
[ "$(id -u)" = 0 ] || fail "the lab needs root, because it makes namespaces, mounts and cgroups"
[ -e /sys/fs/cgroup/cpuset/tasks ] || fail "the lab needs cgroup v1 below /sys/fs/cgroup"
lab/build.sh || fail "the lab's programs could not be installed; see above"
work=$(mktemp -d /tmp/e2e.XXXXXX)
trap 'rm -rf "$work"' EXIT

# The lab has no network, so everything is built first. The agents run the image of `make image`.
GOFLAGS=$(<../goflags)
export GOFLAGS GOWORK=off CGO_ENABLED=0
../image.sh e2e localhost/framedb:e2e "$work" >&2
(cd "$root" && go build -ldflags '-s -w' -o "$work/camera" ./internal/testkit/camera)
(cd "$root" && go test -c -o "$work/kubernetes.test" ./deploy/kubernetes)
go test -c -tags e2e -o "$work/e2e.test" .
KUBELAB_SCRATCH=1 lab/image.sh camera:e2e "$work/camera.tar" "$work/camera" >&2

export KUBELAB_IMAGES="$work/framedb.tar $work/camera.tar" KUBELAB_GRACE=${KUBELAB_GRACE:-10s} KUBELAB_EVICT_AFTER=${KUBELAB_EVICT_AFTER:-20} KUBELAB_HOSTPATH=1
# rbac_test.go reads the agents' requests from the API server's audit log.
export E2E_BINARY="$work/framedb" E2E_AUDIT_LOG="$work/audit.log"
export KUBELAB_APISERVER_ARGS="--audit-policy-file=$PWD/audit.yaml --audit-log-path=$E2E_AUDIT_LOG --audit-log-maxsize=1000 ${KUBELAB_APISERVER_ARGS:-}"
if [ -n "${E2E_SHELL:-}" ]; then lab/lab.sh 3 -- bash; exit; fi
flags=(-test.timeout 35m) # an idle machine needs about 18 minutes
for f in "$@"; do flags+=("${f/#-/-test.}"); done
# The driver's own tests, with a real API server instead of client-go's fake.
cat >"$work/inside.sh" <<S
set -eu
cd "$PWD/$root/deploy/kubernetes"
FRAMEDB_TEST_KUBECONFIG=\$KUBECONFIG "$work/kubernetes.test" -test.timeout 5m
cd "$PWD"
exec "$work/e2e.test" "\$@"
S
lab/lab.sh 3 -- bash "$work/inside.sh" "${flags[@]}"
