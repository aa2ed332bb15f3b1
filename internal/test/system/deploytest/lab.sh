#!/usr/bin/env bash
# lab.sh ENGINE CACHE FILES MODULES [FLAG...] runs machine.sh on a machine of its own, as root. That is a throw-away copy of
# the file system "host" of roots.sh, in new namespaces with no route out. Docker's bridge and firewall rules exist only there.
# FILES has what run.sh has built, and MODULES is Go's module cache.
set -euo pipefail
[ $# -ge 4 ] || { echo "usage: lab.sh compose|systemd CACHE FILES MODULES [FLAG...]" >&2; exit 2; }
engine=$1 cache=$2 files=$3 modules=$4
here=$(dirname "$(realpath "$0")")

# make_cgroups makes a cgroup below each of this script's, and lists them in the array "cgroups".
make_cgroups() {
  local name path cgroup
  while IFS=: read -r _ name path; do
    name=${name#name=}
    cgroup=/sys/fs/cgroup/${name:-unified}${path%/}/framedb-deploy-$$
    mkdir "$cgroup"
    cgroups+=("$cgroup")

    # A new cpuset has no processor and no memory.
    if [ "$name" = cpuset ]; then
      cat "$cgroup/../cpuset.cpus" >"$cgroup/cpuset.cpus"
      cat "$cgroup/../cpuset.mems" >"$cgroup/cpuset.mems"
    fi
  done </proc/self/cgroup
}

# clean_up ends the lab. Its mounts and processes go with its first process, and its cgroups are empty soon afterwards.
clean_up() {
  local cgroup
  [ -z "$lab" ] || kill -KILL "$lab" 2>/dev/null || true
  for cgroup in "${cgroups[@]}"; do
    for _ in {1..300}; do
      find "$cgroup" -depth -type d -exec rmdir {} + 2>/dev/null && break
      sleep 0.2
    done
  done
  rm -rf --one-file-system "$LAB_DIR"
}

# enter_namespaces runs this script again, as the first process of the lab.
enter_namespaces() {
  local cgroup
  for cgroup in "${cgroups[@]}"; do
    echo "$BASHPID" >"$cgroup/cgroup.procs"
  done
  exec setpriv --pdeathsig KILL unshare --net --mount --pid --ipc --uts --cgroup --fork --kill-child "$0" "$@"
}

# share SOURCE TARGET OPTIONS shows a folder of this machine in the lab.
share() {
  mkdir -p "$root$2"
  mount --bind -o "$3" "$1" "$root$2"
}

mount_files() {
  mkdir "$root" "$LAB_DIR"/{upper,work,scratch}
  mount -t overlay overlay -o "lowerdir=$cache/host,upperdir=$LAB_DIR/upper,workdir=$LAB_DIR/work" "$root"

  mkdir -p "$cache/docker"
  share "$cache/docker" /var/lib/docker rw # the images and their layers stay for the next run
  share "$LAB_DIR/scratch" /scratch rw
  share "$cache" /cache ro
  share "$files" /files ro
  share "$here" /lab ro
  share "$modules/cache/download" /modules ro
}

mount_kernel() {
  local name
  mount -t proc proc "$root/proc"
  mount -t sysfs -o ro sysfs "$root/sys"
  mount -t tmpfs -o mode=755 tmpfs "$root/run"
  for name in kernel vm fs; do
    share "$root/proc/sys/$name" "/proc/sys/$name" ro # these settings are those of the real machine
  done

  # Docker needs the controllers, which version 1 has taken. systemd needs none.
  if [ "$engine" != compose ]; then
    mount -t cgroup2 cgroup2 "$root/sys/fs/cgroup"
    return
  fi
  mount -t tmpfs -o mode=755 tmpfs "$root/sys/fs/cgroup"
  for name in cpu cpuacct cpuset memory devices freezer blkio pids; do
    mkdir "$root/sys/fs/cgroup/$name"
    mount -t cgroup -o "$name" cgroup "$root/sys/fs/cgroup/$name"
  done
}

mount_devices() {
  local dev=$root/dev
  mount -t tmpfs -o mode=755 tmpfs "$dev"
  cp -a /dev/{null,zero,full,random,urandom,tty,fd,stdin,stdout,stderr} "$dev"
  mkdir "$dev/pts" "$dev/shm"
  mount -t devpts -o newinstance,ptmxmode=666 devpts "$dev/pts"
  mount -t tmpfs tmpfs "$dev/shm"
  ln -s pts/ptmx "$dev/ptmx"
}

# Outside, make the lab and wait for it.
if [ $$ != 1 ]; then
  cgroups=() lab=''
  LAB_DIR=$(mktemp -d)
  export LAB_DIR
  trap clean_up EXIT

  make_cgroups
  enter_namespaces "$@" &
  lab=$!

  status=0
  wait "$lab" || status=$?
  lab=''
  exit "$status"
fi

root=$LAB_DIR/root
mount_files
mount_kernel
mount_devices

# Docker refuses a chroot, so the real root goes away.
mkdir "$root/former"
cd "$root"
pivot_root . former
cd /
export PATH=/usr/sbin:/usr/bin
hash -r
umount --lazy /former
mount --make-rshared /

exec env -i PATH=$PATH HOME=/root LANG=C.UTF-8 /lab/machine.sh "$engine" "${@:5}"
