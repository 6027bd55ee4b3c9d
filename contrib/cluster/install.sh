#!/bin/sh
# Installs or updates one machine from the folder that "tsq cluster" wrote for it. It can be repeated.
set -eu
cd "$(dirname "$0")"
. ./machine.env
umask 022
# As in systemd's units, which do not see a Node that only root's shell has.
PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
monitor=http://127.0.0.1:8222
connection=--connection-file=/etc/tsq/connection.toml
recovering=/etc/nsqd/applied/recovering

fail() {
  echo "install.sh: $*" >&2
  exit 1
}

require_version() {
  found=$("$1" --version 2>/dev/null) || fail "install $1 $2 or later in /usr/local/bin or /usr/bin"
  printf '%s\n' "$2" "${found##*v}" | sort -V -C || fail "$1 must be $2 or later, not ${found##*v}"
}

# Prints the response of the URL $2, as soon as it succeeds and lacks the text $3. Gives up after $1 seconds.
await() {
  node --input-type=module -e '
    import { once } from "node:events"
    import { get } from "node:http"
    import { text as textOf } from "node:stream/consumers"
    const [seconds, url, stale] = process.argv.slice(1)
    let text
    while (process.uptime() < seconds) {
      try {
        const [response] = await once(get(url, { signal: AbortSignal.timeout(5000) }).on("error", () => {}), "response")
        text = await textOf(response)
        if (response.statusCode === 200 && !(stale && text.includes(stale))) {
          console.log(text)
          process.exit(0)
        }
      } catch (error) {
        text = error.cause?.message ?? error.message
      }
      await new Promise((resolve) => setTimeout(resolve, 500))
    }
    if (!stale) console.error(`${url}: ${text}`)
    process.exit(1)' "$@"
}

expect() {
  await "$2" "$3" >/dev/null || fail "$1 is not ready after $2 s. See journalctl -u $1, and repeat this before going on."
}

# A cluster that works before a restart must recover before the next machine's turn. One that does not may need all machines
# installed to be repaired. The file makes a repeated run wait again.
restart() {
  if [ ! -e $recovering ]; then
    # Nodes up to 0.5.0 cannot answer the first question.
    if tsq ok-to-stop --wait=10s $connection || tsq status $connection >/dev/null; then
      touch $recovering
    else
      echo "install.sh: warning: the cluster has a problem, so this restart may interrupt it. See tsq status." >&2
    fi
  fi
  echo "restarting $1"
  systemctl restart "$1"
}

# A step is recorded only when it has succeeded, so an interrupted run is completed by the next.
is_applied() { sha256sum --status -c "/etc/nsqd/applied/$1" 2>/dev/null; }
record() {
  step=$1
  shift
  sha256sum "$@" >"/etc/nsqd/applied/$step"
}

# put <mode> <group> <folder> <file>...: replaces each file atomically, since the servers reload some by themselves.
put() {
  mode=$1 group=$2 folder=$3
  shift 3
  for file; do
    target=$folder/${file##*/}
    if [ -e "$target" ] && ! cmp -s "$file" "$target"; then
      cp -p "$target" "$target~"
      echo "replacing $target; the former is $target~"
    fi
    install -m "$mode" -g "$group" "$file" "$target.new"
    sync "$target.new"
    mv "$target.new" "$target"
  done
}

configure_nsqd() {
  put 600 root /etc/tsq admin/*
  put 640 nsqd /etc/nsqd users.toml nsqd.cfg
}

# await_others <seconds> <probe> <advice>
await_others() (
  # An IPv6 address has brackets.
  set -f
  for other in $others; do
    await "$1" "http://$other/$2" >/dev/null || fail "$other is not $2. $3"
  done
)

# A machine that has run alone joins with its data. Everything that its nsqd relies on must have reached the cluster's folder.
check_single_machine() {
  advice="copy /etc/nsqd/nsqd.cfg to your computer, and repeat \"tsq cluster init\" with --from=nsqd.cfg and $host as the first host"
  [ "${single_config-}" ] || fail "this machine already has an nsqd; nothing was changed. To let it join with its data, $advice"
  [ "$(sha256sum </etc/nsqd/nsqd.cfg)" = "$single_config  -" ] ||
    fail "/etc/nsqd/nsqd.cfg differs from the file that was given to --from; nothing was changed. Again $advice"
  unit=$(systemctl show -p ExecStart -p Environment -p EnvironmentFiles nsqd)
  flags='--config=/etc/nsqd/nsqd.cfg --data-path=/var/lib/nsqd'
  echo "$unit" | grep -qF "nsqd $flags ;" && ! echo "$unit" | grep -q -e TSQ_ -e '^EnvironmentFiles=.' ||
    fail "nsqd.service must run nsqd with just $flags; nothing was changed. Move its data there, and its other flags and variables into that file"
  # NATS gets a fifth of the disk. It has a topic twice while that is being partitioned, and keeps reserves.
  used=$(du -sk /var/lib/nsqd/ | cut -f1)
  [ "${used:-0}" -le $((disk_kib / 20)) ] ||
    fail "/var/lib/nsqd holds $((used / 1024)) MiB; nothing was changed. Repeat \"tsq cluster init\" with a --disk of twenty times that"
  await_others 5 live "Install the other machines first; nothing was changed."
}

[ "$(id -u)" = 0 ] || fail "run it as root"
[ -d /run/systemd/system ] || fail "this machine does not run systemd"
require_version node 20.19.0
[ ! -e nats.conf ] || require_version nats-server "$oldest_nats"
node -e 'net.createServer().listen(0, process.argv[1], process.exit)' "$host" 2>/dev/null ||
  fail "this folder is for $host, which is not an address of this machine"
joins=
if [ -e /etc/nsqd/nsqd.cfg ] && ! grep -Eq '^[[:space:]]*replicate.to' /etc/nsqd/nsqd.cfg && [ ! -e /etc/nsqd/applied/nsqd ]; then
  check_single_machine
  joins=yes
elif [ -e /etc/nsqd/nsqd.cfg ]; then
  grep -qsxF "host=$host" /etc/nsqd/machine.env && cmp -s ca.pem /etc/nsqd/ca.pem ||
    fail "/etc/nsqd belongs to another machine or cluster, or was set up by hand; nothing was changed"
fi
if ! grep -qsxF "disk_kib=$disk_kib" /etc/nsqd/machine.env; then
  room=$({ df -k --output=avail /var/lib | tail -1; du -sk /var/lib/nsqd /var/lib/tsq-nats /var/backups/tsq 2>/dev/null; } |
    awk '{ sum += $1 } END { printf "%.0f", sum }')
  [ "$room" -ge $((disk_kib * 4 / 5)) ] ||
    fail "/var/lib has room for $((room / 1024)) MiB, not $((disk_kib / 1024)); repeat \"tsq cluster init\" with a smaller --disk"
fi

getent passwd nsqd >/dev/null || useradd --system --user-group nsqd
install -d -m 750 -g nsqd /etc/nsqd /etc/nsqd/applied
install -d -m 700 /etc/tsq /var/backups/tsq
if ! is_applied package || ! command -v nsqd >/dev/null; then
  npm install --global --prefix=/usr/local --no-audit --no-fund ./tsq.tgz
  record package tsq.tgz
fi
put 640 nsqd /etc/nsqd machine.env ca.pem host.key host.pem gossip.key backup.sh
[ "$joins" ] || configure_nsqd
put 644 root /etc/systemd/system ./*.service ./*.timer
systemctl daemon-reload

# A new cluster cannot be ready before all its machines are installed, so only a restart waits for that.
if [ -e nats.conf ]; then
  nats-server -t --config nats.conf >/dev/null
  put 640 nsqd /etc/nsqd nats.conf
  systemctl enable --quiet --now tsq-nats
  expect tsq-nats 60 $monitor/varz
  if [ -e /etc/nsqd/applied/nats ] && ! is_applied nats; then
    # NATS only logs a change that it cannot apply by reloading.
    loaded=$(await 60 $monitor/varz | grep -o '"config_load_time": *"[^"]*"')
    is_applied nats-unit && systemctl reload tsq-nats && await 15 $monitor/varz "$loaded" >/dev/null ||
      restarts_nats=yes
  fi
  if [ "${restarts_nats-}" ]; then
    restart tsq-nats
    expect tsq-nats 600 $monitor/healthz
  fi
  record nats-unit tsq-nats.service
  record nats nats.conf host.pem tsq-nats.service
fi

if [ "$joins" ]; then
  # They are ready once all three NATS servers work together.
  await_others 120 ready "See its journalctl -u nsqd -u tsq-nats, and repeat this. This machine's nsqd is still configured as before."
  touch $recovering
  configure_nsqd
fi
if systemctl is-active --quiet nsqd && ! is_applied nsqd; then
  restart nsqd
  [ ! -e /etc/nsqd/applied/nsqd ] || expect nsqd 600 http://127.0.0.1:4151/ready
fi
systemctl enable --quiet --now nsqd tsq-backup.timer
expect nsqd 60 http://127.0.0.1:4151/live
record nsqd nsqd.cfg nsqd.service tsq.tgz
if [ -e $recovering ]; then
  # After a downgrade, tsq may lack the command.
  if tsq --help | grep -q ok-to-stop; then
    tsq ok-to-stop --wait=10m $connection ||
      fail "the cluster has not recovered. See tsq status, and repeat this before going on. To go on anyway, delete $recovering."
  fi
  rm $recovering
fi

if [ "${relay_address-}" ]; then
  getent passwd tsq-outbox >/dev/null || useradd --system --user-group tsq-outbox
  install -d -m 750 -g tsq-outbox /etc/tsq-outbox
  put 640 tsq-outbox /etc/tsq-outbox outbox/*
  is_applied relay || systemctl restart tsq-outbox-relay
  systemctl enable --quiet --now tsq-outbox-relay
  # It exits if the database refuses its login or lacks the table. It is ready only when the cluster is.
  expect tsq-outbox-relay 60 "http://$relay_address/live"
  record relay outbox/* tsq-outbox-relay.service tsq.tgz
elif [ -e /etc/tsq-outbox/relay.cfg ] && grep -q '^# Generated by "tsq cluster"' /etc/tsq-outbox/relay.cfg; then
  systemctl disable --quiet --now tsq-outbox-relay
fi
echo "$host is installed. When all machines are, check with: tsq status"
