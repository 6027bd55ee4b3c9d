#!/usr/bin/env bash
# Runs podman's service on the empty folder $1, in namespaces and cgroups of its own. Its network has no route outside.
# Prints "ready", and removes everything when standard input ends, so also after the test has been killed.
# "$1/enter" runs a command in there.
set -euo pipefail
folder=$1

# Prints "mount point, this process's cgroup" for each hierarchy.
hierarchies() {
  local controllers path
  while IFS=: read -r _ controllers path; do
    if [[ -n $controllers ]]; then
      findmnt -n -f -o TARGET -t cgroup -O "$controllers"
    else
      findmnt -n -f -o TARGET -t cgroup2
    fi | while read -r mount; do echo "$mount ${path%/}"; done
  done </proc/self/cgroup
}

outside() {
  local mount path file
  hierarchies | while read -r mount path; do echo "$mount $mount$path/${folder##*/}"; done >"$folder/cgroups"
  trap remove EXIT
  while read -r mount path; do
    mkdir "$path"
    # In cgroup v1, a new cpuset is empty and admits no process.
    for file in cpuset.cpus cpuset.mems; do
      [[ ! -f $path/$file ]] || cat "$path/../$file" >"$path/$file"
    done
  done <"$folder/cgroups"

  local join="while read -r _ path; do echo \$\$ >\"\$path/cgroup.procs\"; done <'$folder/cgroups'"
  cat >"$folder/enter" <<END
#!/bin/sh -e
$join
exec nsenter --target="\$(cat '$folder/pid')" --mount --net --pid --cgroup --ipc --uts --wdns="\$PWD" "\$@"
END
  chmod +x "$folder/enter"
  sh -ec "$join; exec \"\$@\"" sh \
    unshare --mount --net --pid --cgroup --ipc --uts --fork --kill-child bash "$0" "$folder" inside
}

remove() {
  local path
  # Every process has ended with the PID namespace.
  while read -r _ path; do
    [[ ! -d $path ]] || find "$path" -depth -type d -delete
  done <"$folder/cgroups"
  rm -rf "$folder"
}

inside() {
  local pid mount path address
  # Until /proc is mounted again, it has the host's process ids.
  read -r pid _ </proc/self/stat
  echo "$pid" >"$folder/pid"
  mount -t proc proc /proc
  # Kernel settings are read-only, except those of this network namespace.
  mount --bind /proc/sys /proc/sys
  mount --bind /proc/sys/net /proc/sys/net
  mount -o remount,bind,ro /proc/sys
  while read -r mount path; do mount --bind "$path" "$mount"; done <"$folder/cgroups"

  # Podman would replace a name server on 127.0.0.1 with public ones, for which a container then waits in vain.
  # These addresses belong to this namespace, which refuses a query.
  for address in 192.0.2.53 192.0.2.54; do
    ip address add $address/32 dev lo
    echo "nameserver $address"
  done >"$folder/resolv.conf"
  mount --bind "$folder/resolv.conf" /etc/resolv.conf
  # Podman writes to these whatever its configuration says.
  for path in /run /dev/shm /var/lib/containers; do mount --mkdir -t tmpfs tmpfs $path; done
  ip link set lo up

  cat >"$CONTAINERS_CONF" <<END
[containers]
default_ulimits = ["nofile=$(ulimit -Hn):$(ulimit -Hn)", "nproc=4096:4096"]
log_driver = "k8s-file"
[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
runtime = "runc"
[network]
network_backend = "netavark"
network_config_dir = "$folder/networks"
END
  cat >"$CONTAINERS_STORAGE_CONF" <<END
[storage]
driver = "overlay"
graphroot = "$folder/store"
runroot = "/run/containers/storage"
END
  install -D <(echo {}) "$DOCKER_CONFIG/config.json"
  podman info >/dev/null
  podman system service --time=0 "$DOCKER_HOST" &>"$folder/service.log" &
  until [[ -S ${DOCKER_HOST#unix://} ]]; do kill -0 $! && sleep 0.05 || exit 1; done
  echo ready
  # As PID 1, the shell reaps what podman leaves behind while it waits.
  cat >/dev/null
}

"${2:-outside}"
