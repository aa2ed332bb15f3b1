#!/bin/bash
# build.sh: fills KUBELAB_CACHE; does nothing when all is there.
# Sources: conda-forge (Kubernetes, Helm, etcd, CoreDNS) and Debian's packages (containerd, runc, CNI plugins, nft, iptables, redis, busybox),
# which are unpacked in the cache, not installed. Only missing base tools (iproute2, jq, ...) are installed.
set -eu
. "$(dirname "$0")/lib/env.sh"
C=$KUBELAB_CACHE; S=$KUBELAB/src
mkdir -p "$C/bin" "$C/made" "$C/images"
C=$(cd "$C" && pwd); BIN=$C/bin

say() { echo "kubelab: $*" >&2; }
# fresh NAME FILE...: was NAME made of just these files; made NAME FILE...: say so
sum() { cat "$@" | sha256sum; }
fresh() { local n=$1; shift; [ "$(cat "$C/made/$n" 2>/dev/null)" = "$(sum "$@")" ]; }
made() { local n=$1; shift; sum "$@" >"$C/made/$n"; say "$n made (${SECONDS}s)"; }

need() { "$KUBELAB/../../../../dev/require.sh" "$@" >&2; }
need ip iproute2; need openssl openssl; need jq jq; need curl curl; need pgrep procps
need setpriv util-linux; need flock util-linux; need ldd libc-bin

exec 8>"$C/lock"; flock 8     # labs may start at the same time
SECONDS=0

debian() {
  local apt="-qq -o APT::Sandbox::User=root" libs= p
  local want="containerd runc containernetworking-plugins nftables iptables redis-server redis-sentinel redis-tools busybox-static"
  [ -n "$(apt-cache show containerd 2>/dev/null)" ] || apt-get update -qq
  # all shared libraries except libc, so that the cache works on another machine of the same release
  libs=$(apt-cache depends --recurse --no-recommends --no-suggests --no-conflicts --no-breaks --no-replaces --no-enhances $want |
    grep -E '^lib[a-z0-9.+-]+$|^zlib1g$' | grep -vE 'perl|pam|^libelogind0|^libdebian|^libc6|^libcrypt1' | sort -u)
  rm -rf "$C/deb" "$C/debs" "$C/lib"; mkdir -p "$C/deb" "$C/debs" "$C/lib"
  (cd "$C/debs" && { apt-get download $apt $want $libs || { apt-get update -qq && apt-get download $apt $want $libs; }; })
  for p in "$C"/debs/*.deb; do dpkg -x "$p" "$C/deb"; done
  find "$C/deb" -path '*-linux-gnu*' -name '*.so*' -exec cp -a {} "$C/lib" \;
  rm -rf "$C/debs"
  local b
  for b in containerd containerd-shim-runc-v2 ctr; do ln -sf "../deb/usr/bin/$b" "$BIN/$b"; done
  ln -sf ../deb/usr/sbin/runc "$BIN/runc"
  ln -sfn ../deb/usr/lib/cni "$BIN/cni"
  for b in bin/busybox usr/bin/busybox; do if [ -e "$C/deb/$b" ]; then ln -sf "../deb/$b" "$BIN/busybox"; fi; done
  wrap nft usr/sbin/nft
  wrap iptables usr/sbin/xtables-nft-multi iptables     # for the portmap plugin only
  for b in redis-server redis-sentinel redis-cli; do wrap $b usr/bin/$b; done
  for b in containerd runc nft iptables redis-cli; do "$BIN/$b" --version >/dev/null; done
}
# wrap NAME FILE [ARG]: runs FILE of the packages with its libraries
wrap() {
  rm -f "$BIN/$1"
  printf '#!/bin/sh\nd=${0%%/*}/..\nXTABLES_LIBDIR=$d/lib LD_LIBRARY_PATH=$d/lib exec "$d/deb/%s" %s "$@"\n' "$2" "${3:-}" >"$BIN/$1"
  chmod +x "$BIN/$1"
}

# gobuild DIR OUT PACKAGE; not influenced by the project's go.work or flags
gobuild() {
  command -v go >/dev/null || die "needs Go $(awk '$1=="go"{print $2}' "$S/$1/go.mod") or newer"
  (cd "$S/$1" && env -u GOOS -u GOARCH GOWORK=off GOFLAGS="-buildvcs=false -trimpath" CGO_ENABLED=0 go build -ldflags "-s -w" -o "$BIN/$2.new" "$3")
  mv "$BIN/$2.new" "$BIN/$2"
}
kubernetes() {
  local b want="kubernetes-server=1.34 kubernetes-node=1.34 kubernetes-client=1.34 kubernetes-helm=4 etcd=3.4 coredns=1.8"
  command -v micromamba >/dev/null ||
    die "micromamba is missing. Install it (https://mamba.readthedocs.io), so that the lab can get these packages from conda-forge: $want"
  rm -rf "$C/conda"
  micromamba create -y -q -p "$C/conda" --override-channels -c conda-forge $want >&2
  for b in etcd coredns kube-apiserver kube-controller-manager kube-scheduler kubelet kube-proxy kubectl helm; do
    [ -x "$C/conda/bin/$b" ] || die "the packages $want lack the program $b"
    ln -sf "../conda/bin/$b" "$BIN/$b"
  done
}
images() {
  local d=$C/deb/usr/bin
  gobuild img mkimage ./mkimage
  gobuild img pause ./pause
  "$BIN/mkimage" -ref localhost/pause:1 -o "$C/images/pause.tar" -entrypoint '["/pause"]' -file "src=$BIN/pause,dst=/pause" >&2
  "$BIN/mkimage" -ref localhost/redis:debian -o "$C/images/redis.tar" -entrypoint '["/usr/bin/redis-server"]' -libpath "$C/lib" \
    -bin "src=$d/redis-server,dst=/usr/bin/redis-server" -bin "src=$d/redis-cli,dst=/usr/bin/redis-cli" \
    -link target=redis-server,dst=/usr/bin/redis-sentinel -dir /data -dir /tmp -dir /etc/redis $(busybox_flags) >&2
}

IMG=("$S"/img/go.mod "$S"/img/*/*.go "$KUBELAB"/lib/env.sh "$KUBELAB"/build.sh)
if ! fresh kubernetes "$KUBELAB/build.sh"; then kubernetes; made kubernetes "$KUBELAB/build.sh"; fi
if ! fresh debian "$KUBELAB/build.sh"; then debian; made debian "$KUBELAB/build.sh"; fi
if ! fresh images "${IMG[@]}"; then images; made images "${IMG[@]}"; fi
