#!/usr/bin/env bash
# Builds the agent and the tests, makes an image of the agent, and runs the tests in labs of three nodes.
# With go test flags, such as -run TestFaults -v, it runs this package's tests in one lab. E2E_SHELL=1 gives a shell in a lab instead.
# E2E_SLOW=1 runs the tests with the build tag "slow" instead, or those that the arguments name. Each gets a lab without agents.
# E2E_CHART=1 runs only the tests of the chart, with the build tag "chart", in a lab without agents.
set -euo pipefail
cd "$(dirname "$0")"
root=../../../..
if [ "${E2E_SKIP:-}" = 1 ]; then echo "e2e: SKIPPED, because E2E_SKIP=1" >&2; exit 0; fi
fail() { echo "e2e: FAILED: $1. To go without the Kubernetes tests, set E2E_SKIP=1" >&2; exit 1; }
[ -e /sys/fs/cgroup/cpuset/tasks ] || fail "the lab needs cgroup v1 below /sys/fs/cgroup"

# Only the lab runs as root, so that root owns nothing in the user's caches.
start_lab=(lab/lab.sh 3 --)
if [ "$(id -u)" != 0 ]; then
  sudo true || fail "the lab needs root or sudo, because it makes namespaces, mounts and cgroups"
  cache=$(bash -c '. lab/lib/env.sh && echo "$KUBELAB_CACHE"')
  start_lab=(sudo --preserve-env --set-home env "PATH=$PATH:/usr/sbin:/sbin" "KUBELAB_CACHE=$cache" "${start_lab[@]}")
fi
lab/build.sh || fail "the lab's programs could not be installed; see above"
../../../dev/require.sh ffmpeg ffmpeg >&2 || fail "the cameras need ffmpeg"
../../../dev/require.sh /usr/sbin/mariadbd mariadb-server-core >&2 || fail "the image needs MariaDB"
../../../dev/require.sh /usr/lib/galera/libgalera_smm.so galera-4 >&2 || fail "the image needs Galera"
work=$(mktemp -d /tmp/e2e.XXXXXX)
trap 'rm -rf "$work"' EXIT

# The lab has no network, so everything is built first. The agents run the image of `make image`. `make lint` vets.
GOFLAGS=$(<../../../../deploy/goflags)
export GOFLAGS GOWORK=off CGO_ENABLED=0
../../../../deploy/image.sh e2e localhost/framedb:e2e "$work" >&2
go test -c -vet=off -tags "e2e${E2E_SLOW:+,slow}${E2E_CHART:+,chart}" -o "$work/e2e.test" .
./worker.sh "$work" >&2 || fail "the workers of jobs need Python from conda-forge, with NumPy and Pillow"

export KUBELAB_IMAGES="$work/framedb.tar $work/worker.tar" KUBELAB_GRACE=${KUBELAB_GRACE:-10s} KUBELAB_EVICT_AFTER=${KUBELAB_EVICT_AFTER:-20} KUBELAB_HOSTPATH=1
export E2E_BINARY="$work/framedb" E2E_PACKAGES="$work/packages"

# lab NAME COMMAND... runs a command that starts a lab. rbac_test.go reads the agents' requests from its audit log.
lab() {
  local log=$work/$1/audit.log
  mkdir "$work/$1"
  shift
  E2E_AUDIT_LOG=$log KUBELAB_APISERVER_ARGS="--audit-policy-file=$PWD/audit.yaml --audit-log-path=$log --audit-log-maxsize=1000 ${KUBELAB_APISERVER_ARGS:-}" "$@"
}

# part NAME COMMAND... runs tests in a lab of their own, and prints their events.
part() { E2E_RIGHTS_DIR=$work/$1 lab "$1" go tool test2json -t -p "e2e/$1" "${start_lab[@]}" "${@:2}"; }

if [ -n "${E2E_CHART:-}" ]; then
  part chart "$work/e2e.test" -test.v=test2json -test.timeout 20m -test.run '^TestChart' | ../../../dev/summarize.py
  exit
fi

../../../dev/require.sh bindfs bindfs >&2 || fail "the shards of a job need bindfs for their FUSE mount"
(cd "$root" && go build -ldflags '-s -w' -o "$work/camera" ./internal/test/testkit/camera)
KUBELAB_SCRATCH=1 lab/image.sh camera:e2e "$work/camera.tar" "$work/camera" >&2
KUBELAB_IMAGES+=" $work/camera.tar"

if [ -n "${E2E_SHELL:-}" ]; then lab shell "${start_lab[@]}" bash; exit; fi
if [ -n "${E2E_SLOW:-}" ]; then
  ../../../dev/require.sh /sbin/mkfs.ext4 e2fsprogs >&2 || fail "the nodes' small disks need mkfs.ext4"
  if (($# == 0)); then
    mapfile -t all < <(grep -lx '//go:build e2e && slow' ./*_test.go | xargs sed -n 's/^func \(Test[A-Za-z0-9]*\)(.*/\1/p')
    set -- "${all[@]}"
  fi

  failed=()
  for test in "$@"; do
    grep -q "^func $test(" ./*_test.go || fail "there is no test $test"
    disk=
    if [ "$test" = TestBucketsOutliveTheirAgents ]; then disk=2G; fi # it fills one

    release=latest
    if [[ $test = *Format7* ]]; then release=7; fi
    export E2E_RELEASE=$work/release-$release
    [ -d "$E2E_RELEASE" ] || ./release.sh $release "$E2E_RELEASE" >&2

    KUBELAB_DISK=$disk KUBELAB_IMAGES="$KUBELAB_IMAGES $E2E_RELEASE/image.tar" \
      lab "$test" "${start_lab[@]}" "$work/e2e.test" -test.timeout 35m -test.v -test.run "^$test\$" || failed+=("$test")
  done
  ((${#failed[@]} == 0)) || { echo "e2e: FAILED: ${failed[*]}" >&2; exit 1; }
  exit
fi
if (($# > 0)); then lab chosen "${start_lab[@]}" "$work/e2e.test" -test.timeout 35m "${@/#-/-test.}"; exit; fi

(cd "$root" && go test -c -vet=off -o "$work/kubernetes.test" ./deploy/kubernetes)

# The tests of one lab share nodes and agents, so most run in turn. They mostly wait, so three labs run at once, for about equally long.
# Each lab skips the tests of the labs before it, and the third one takes the rest, so every test runs exactly once.
# The agents list only after the installation test (see "listing"), so tests of a cluster and of a persistent instance must follow it.
faults='^Test(ClusterSurvivesMasterKill|RemoveLeavesNothing|Example|Faults)'
install='^Test(DocumentedInstall|SingleMember|LeftoverVolumes|Password|PersistentInstance)'
# These start 20 Redis pods or more, which keep two cores busy. Beside other labs the probes time out, so they run afterwards.
heavy='^Test(CompatCommandsWork|Fleet)$'
tests=("$work/e2e.test" -test.v=test2json -test.timeout 35m -test.parallel 3)
# The driver's own tests run with a real API server instead of client-go's fake.
cat >"$work/driver.sh" <<S
(cd "$PWD/$root/deploy/kubernetes" && FRAMEDB_TEST_KUBECONFIG=\$KUBECONFIG "$work/kubernetes.test" -test.v=test2json -test.timeout 10m) && exec "\$@"
S
{
  part faults "${tests[@]}" -test.run "$faults" &
  first=$!
  part install "${tests[@]}" -test.skip "$faults" -test.run "$install" &
  status=0
  part others bash "$work/driver.sh" "${tests[@]}" -test.skip "$faults|$install|$heavy" || status=$?
  wait "$first" || status=$?
  wait $! || status=$?
  part heavy "${tests[@]}" -test.run "$heavy" && exit "$status"
} | ../../../dev/summarize.py

sort -u "$work"/*/granted >"$work/granted"
sort -u "$work"/*/used >"$work/used"
echo "e2e: $(wc -l <"$work/granted") rights granted, $(wc -l <"$work/used") used"
unused=$(comm -23 "$work/granted" "$work/used")
[ -z "$unused" ] || { printf 'e2e: FAILED: granted and not used:\n%s\n' "$unused" >&2; exit 1; }
