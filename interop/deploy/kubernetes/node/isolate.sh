#!/usr/bin/env bash
# Usage: isolate.sh FOLDER
# Runs start.sh in cgroups and namespaces of its own, and removes them when standard input closes.
set -euo pipefail

# Below this process's own cgroups, so that the host's limits still apply.
groups=()
for controller in cpu cpuacct cpuset memory devices freezer blkio pids systemd; do
  own=$(grep -E "[:,=]${controller}[:,]" /proc/self/cgroup | cut -d: -f3-) || continue
  groups+=("$(realpath "/sys/fs/cgroup/$controller$own")/tsq-kubernetes-$$")
done

remove_cgroups() {
  for group in "${groups[@]}"; do
    [[ ! -d $group ]] || find "$group" -depth -type d -exec rmdir {} +
  done
}
trap remove_cgroups EXIT

mkdir -p "${groups[@]}"
(
  for group in "${groups[@]}"; do
    # A new cpuset is empty, and accepts no process.
    for file in cpuset.cpus cpuset.mems; do
      [[ ! -f $group/$file ]] || cat "$group/../$file" >"$group/$file"
    done
    echo $BASHPID >"$group/cgroup.procs"
  done
  exec unshare --net --mount --pid --uts --ipc --cgroup --kill-child "$(dirname "$0")/start.sh" "$1"
)
