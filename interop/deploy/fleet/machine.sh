#!/usr/bin/env bash
# Runs a machine with systemd and sshd in namespaces of its own, until standard input ends. It must be started in the
# network namespace that has the bridge "site". Of the real machine, it sees only /usr, which is read-only.
#
#   machine.sh <empty folder> <address> <folder with sshd and the keys>
set -euo pipefail
folder=$1 address=$2 ssh=$3
root=$folder/root link=host$$

outside() {
  cgroup=$(findmnt -n -f -o TARGET -t cgroup2)$(sed -n 's/^0:://p' /proc/self/cgroup)/${folder##*/}
  mkdir "$cgroup"
  trap remove EXIT
  sh -ec 'echo $$ >"$0/cgroup.procs"; exec "$@"' "$cgroup" \
    unshare --mount --net --pid --cgroup --ipc --uts --fork --kill-child bash "$0" "$folder" "$address" "$ssh" inside </dev/null &
  until [[ -s $folder/pid ]]; do kill -0 $! && sleep 0.05 || exit 1; done
  # A machine at the same address gets the same hardware address, since the others remember that.
  ip link add $link type veth peer eth0 address "02:00:00:00:00:$(printf %02x "${address##*.}")" netns "$(<"$folder/pid")"
  ip link set $link master site up
  cat >/dev/null
}

remove() {
  # The test may be gone, and with it the reader of the errors.
  exec 2>/dev/null
  # As after a power cut, no connection is closed.
  ip link delete $link || true
  kill -KILL $!
  # Every process ends with the PID namespace.
  while grep -q 'populated 1' "$cgroup/cgroup.events"; do sleep 0.05; done
  find "$cgroup" -depth -type d -delete
  rm -rf "$folder"
}

lay_out() {
  local name
  mkdir -p "$root"/{dev,etc/ssh,etc/systemd/system,opt/ssh,proc,root/.ssh,run,sys,usr,var/lib,var/log,old}
  install -d -m 1777 "$root"/{tmp,var/tmp}
  for name in bin sbin lib lib64; do ln -s usr/$name "$root/$name"; done
  cp -a /etc/{alternatives,ld.so.cache,login.defs} "$root/etc"
  cp -L /etc/os-release "$root/etc"
  printf '%s\n' root:x:0:0::/root:/bin/bash sshd:x:100:100::/run/sshd:/bin/false >"$root/etc/passwd"
  printf '%s\n' root:x:0: sshd:x:100: >"$root/etc/group"
  printf '%s\n' 'root:*:1::::::' >"$root/etc/shadow"
  printf '%s\n' '127.0.0.1 localhost' 10.0.0.{11..15} | sed -E 's/^10.*\.(.*)/& host-\1/' >"$root/etc/hosts"
  echo 'hosts: files' >"$root/etc/nsswitch.conf"
  tr -d - </proc/sys/kernel/random/uuid >"$root/etc/machine-id"
  cp "$ssh/key" "$root/root/.ssh/id_ed25519"
  cp "$ssh/key.pub" "$root/root/.ssh/authorized_keys"
  echo "* $(<"$ssh/key.pub")" >"$root/root/.ssh/known_hosts"
  echo 'HostKey /root/.ssh/id_ed25519' >"$root/etc/ssh/sshd_config"

  # The distribution's units would set up hardware and the kernel.
  mkdir -p "$folder"/{units,empty,local/bin}
  cp /usr/lib/systemd/system/systemd-journald.{service,socket} "$folder/units"
  for name in sysinit basic shutdown timers multi-user; do echo '[Unit]' >"$folder/units/$name.target"; done
  printf '%s\n' '[Unit]' 'Wants=systemd-journald.service ssh.service' >"$folder/units/default.target"
  printf '%s\n' '[Service]' RuntimeDirectory=sshd "Environment=LD_LIBRARY_PATH=$(cd "$ssh" && echo usr/lib/*-linux-* | sed 's|^|/opt/ssh/|')" \
    'ExecStart=/opt/ssh/usr/sbin/sshd -D -e' >"$folder/units/ssh.service"
}

inside() {
  local pid name
  # Until /proc is mounted again, it has the host's process ids.
  read -r pid _ </proc/self/stat
  echo "$pid" >"$folder/pid"
  hostname "host-${address##*.}"
  lay_out
  mount --bind "$root" "$root"
  mount --bind -o ro /usr "$root/usr"
  mount --bind -o ro "$ssh" "$root/opt/ssh"
  mount --bind "$folder/local" "$root/usr/local"
  mount --bind "$folder/units" "$root/usr/lib/systemd/system"
  mount --bind "$folder/empty" "$root/usr/lib/systemd/system-generators"
  mount -t proc proc "$root/proc"
  mount --bind -o ro "$root/proc/sys" "$root/proc/sys"
  mount -t sysfs -o ro sysfs "$root/sys"
  mount -t cgroup2 cgroup2 "$root/sys/fs/cgroup"
  mount -t tmpfs -o mode=755 tmpfs "$root/dev"
  for name in null zero random urandom tty; do cp -a /dev/$name "$root/dev"; done
  until ip address add "$address/24" dev eth0 2>/dev/null; do sleep 0.05; done
  ip link set lo up
  ip link set eth0 up
  cd "$root"
  pivot_root . old
  umount -l /old
  exec env -i container=tsq-test /usr/lib/systemd/systemd
}

"${4:-outside}"
