#!/usr/bin/env bash
# Usage: start.sh FOLDER, by isolate.sh only.
# Process 1 of a Kubernetes node with its control plane. Prints its process id on the host, and exits when standard
# input closes. The kernel then ends every other process, and removes the mounts and the network.
set -euo pipefail
shopt -s nullglob
(($$ == 1)) || { echo 'start.sh must be run by isolate.sh' >&2 && exit 2; }
folder=$1
config=$(dirname "$0")
read -r host_pid _ </proc/self/stat

private_directories() {
  mount -t tmpfs -o mode=755 tmpfs /run
  mkdir -p /run/cluster "$folder"/{lib,log,volumes}
  mount --bind "$folder" /run/cluster
  mount --bind "$folder/lib" /var/lib
  mount --bind "$folder/log" /var/log
  mount --bind "$config/resolv.conf" /etc/resolv.conf
  # kubelet would report the host's out-of-memory kills.
  mount --bind /dev/null /dev/kmsg
  mkdir /run/cni
  cp "$config/pods.conflist" /run/cni
}

# Of the kernel's settings, only those of the network namespace stay writable. kubelet insists on the values below, so it
# is shown plain files that have them.
private_kernel_settings() {
  mount -t proc proc /proc
  mount --bind /proc/sys /proc/sys
  mount --bind /proc/sys/net /proc/sys/net
  mount -o remount,bind,ro /proc/sys
  for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
    kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
    file=$(mktemp -p /run)
    echo "${setting#*=}" >"$file"
    mount --bind "$file" "/proc/sys/${setting%=*}"
  done
}

# A read-only /sys. In a cgroup namespace, a new mount of a hierarchy shows only the namespace's subtree.
private_cgroups() {
  umount --recursive --lazy /sys
  mount -t sysfs -o ro sysfs /sys
  mount -t tmpfs -o mode=755 tmpfs /sys/fs/cgroup
  while IFS=: read -r _ controllers _; do
    [[ $controllers =~ ^(cpu|memory|devices|freezer|blkio|pids|name=systemd) ]] || continue
    directory=/sys/fs/cgroup/${controllers#name=}
    mkdir "$directory"
    mount -t cgroup -o "$controllers" cgroup "$directory"
  done </proc/self/cgroup
}

# A bridge without ports holds the node's address. The only other route is the one to the services.
private_network() {
  hostname node
  ip link set lo up
  ip link add node up type bridge
  ip address add 10.0.0.1/24 dev node
  ip route add 10.96.0.0/16 dev node
}

# Waits two seconds, and fails once the input has ended. A timeout has a status above 128.
is_wanted() {
  read -r -t 2 || (($? > 128))
}

# kubelet deletes a log with its pod, so each gets a second link. The path is the one through /run/cluster, because a link
# cannot cross mounts.
keep_pod_logs() {
  local log pod uid
  for log in log/pods/*/*/*.log; do
    IFS=_/ read -r _ _ _ pod uid _ <<<"$log"
    [[ -e logs/$pod-${uid:0:4}-${log##*/} ]] || ln "$log" "logs/$pod-${uid:0:4}-${log##*/}" 2>/dev/null || true
  done
}

start() {
  "$@" </dev/null >"/run/cluster/logs/$1.log" 2>&1 &
}

private_directories
private_kernel_settings
private_cgroups
private_network
# The mounts are already cut off from the host's, so this shares them with the containers only.
mount --make-rshared /
cd /run/cluster
echo "$host_pid"

start containerd --config="$config/containerd.toml"
start etcd --data-dir=/run/etcd --heartbeat-interval=500 --election-timeout=2500
start kube-apiserver --etcd-servers=http://127.0.0.1:2379 --advertise-address=10.0.0.1 \
  --service-cluster-ip-range=10.96.0.0/16 --kubelet-preferred-address-types=InternalIP \
  --tls-cert-file=server.pem --tls-private-key-file=server.key --token-auth-file="$config/tokens.csv" \
  --service-account-key-file=server.pem --service-account-signing-key-file=server.key \
  --service-account-issuer=https://127.0.0.1 --enable-priority-and-fairness=false
until kubectl get --raw=/readyz >/dev/null 2>&1; do is_wanted || exit 0; done
start kube-controller-manager --kubeconfig="$KUBECONFIG" --leader-elect=false --secure-port=0 \
  --flex-volume-plugin-dir=/run/volume-plugins
start kube-scheduler --kubeconfig="$KUBECONFIG" --leader-elect=false --secure-port=0
start kubelet --kubeconfig="$KUBECONFIG" --config="$config/kubelet.yaml" --node-ip=10.0.0.1 --housekeeping-interval=14s
start kube-proxy --kubeconfig="$KUBECONFIG" --proxy-mode=nftables --cluster-cidr=10.244.0.0/24 --oom-score-adj=0 \
  --conntrack-max-per-core=0 --conntrack-tcp-timeout-established=0 --conntrack-tcp-timeout-close-wait=0
start coredns -conf "$config/Corefile"
while is_wanted; do keep_pod_logs; done
