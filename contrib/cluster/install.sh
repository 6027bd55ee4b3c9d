#!/bin/sh
# Installs or updates one machine from the folder that "tsq cluster" wrote for it. It can be repeated.
#
#   --wait=<duration>  wait this long for "tsq ok-to-stop" before each restart, and fail instead of restarting without it
#   --replaced=<host>  passed on to "tsq ok-to-stop"
#   --prepare          install the files and start or reload NATS, but restart nothing
set -eu
cd "$(dirname "$0")"
. ./machine.env
umask 022
# As in systemd's units, which do not see a Node that only root's shell has.
PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
monitor=http://127.0.0.1:8222
nsqd_url=http://${http_host:-127.0.0.1}:${http_port:-4151}
connection=--connection-file=/etc/tsq/connection.toml
recovering=/etc/nsqd/applied/recovering
# Each archive is unpacked into a folder of its own in here, since a running nsqd still loads files from the former.
archives=/usr/local/lib/tsq
own_nats=$archives/nats-server
former=/etc/nsqd/before-tsq

fail() {
  echo "install.sh: $*" >&2
  exit 1
}

wait='' prepares='' replaced=''
for flag; do
  case $flag in
    --wait=?*) wait=${flag#*=} ;;
    --replaced=?*) replaced="$replaced $flag" ;;
    --prepare) prepares=yes ;;
    *) fail "unknown argument $flag" ;;
  esac
done

version_of() { found=$("$1" --version 2>/dev/null) && echo "${found##*v}"; }
is_at_least() { printf '%s\n' "$2" "$1" | sort -V -C; }

# require_version <program> <oldest version> <alternative>
require_version() {
  found=$(version_of "$1") || fail "install $1 $2 or later in /usr/local/bin or /usr/bin, or $3"
  is_at_least "$found" "$2" || fail "$1 must be $2 or later, not $found"
}

# Prints the response of the URL $2, as soon as it succeeds and lacks the text $3. Gives up after $1 seconds.
await() {
  "$node" --input-type=module -e '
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

restarts_of() { systemctl show -p NRestarts --value "$1"; }

# exited <unit> <what has happened>
exited() {
  journalctl -u "$1" -n 10 -o cat --no-pager >&2 || true
  fail "$1 $2. See journalctl -u $1, and repeat this before going on."
}

# expect <unit> <seconds> <URL>
expect() {
  end=$(($(date +%s) + $2)) before=$(restarts_of "$1")
  until reason=$(await 10 "$3" 2>&1 >/dev/null); do
    [ $(($(restarts_of "$1") - before)) -lt 3 ] || exited "$1" "keeps exiting"
    [ "$(date +%s)" -lt $end ] || fail "$1 is not ready after $2 s ($reason). See journalctl -u $1, and repeat this before going on."
  done
}

# A cluster that works before a restart must recover before the next machine's turn. One that does not may need all machines
# installed to be repaired. The file makes a repeated run wait again.
restart() {
  if [ "$wait" ]; then
    tsq ok-to-stop --wait="$wait" $replaced $connection ||
      fail "$1 needs a restart, which the cluster cannot afford. See tsq status. If the restart is the repair, install with --force."
    touch $recovering
  elif [ ! -e $recovering ]; then
    if tsq ok-to-stop --wait=10s $connection; then
      touch $recovering
    else
      echo "install.sh: warning: the cluster has a problem, so this restart may interrupt it. See tsq status." >&2
    fi
  fi
  echo "restarting $1"
  systemctl restart "$1" || exited "$1" "does not start"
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

# Sets $unpacked to a folder with the archive's files, and $installed to where they belong. Nothing uses them yet.
unpack_archive() {
  installed=$archives/$(sha256sum tsq.tgz | cut -c1-16)
  unpacked=$installed
  if [ ! -d "$installed" ]; then
    unpacked=$archives/partial
    rm -rf $unpacked
    trap 'rm -rf $archives/partial' EXIT
    install -d -m 755 $archives $unpacked
    tar -xzf tsq.tgz -C $unpacked --strip-components=1 --no-same-owner || fail "cannot unpack tsq.tgz; nothing was changed"
  fi
  "$unpacked/bin/tsq" --version >/dev/null ||
    fail "${top%%/*} does not run on this machine, which is $(uname -sm); nothing was changed. Install libatomic if it is missing, or repeat \"tsq cluster init\" with this platform's archive as --package"
}

# link <file>: makes it a command, atomically.
link() {
  ln -sfn "$1" "/usr/local/bin/.${1##*/}.new"
  mv -T "/usr/local/bin/.${1##*/}.new" "/usr/local/bin/${1##*/}"
}

has_own_nats() { [ "$(readlink /usr/local/bin/nats-server)" = $own_nats ]; }

# A nats-server that the operator has installed stays, and so does a later version, whose data an earlier one may not read.
needs_archived_nats() {
  [ -e nats.conf ] && [ "$unpacked" ] && [ -e "$unpacked/bin/nats-server" ] || return 1
  present=$(version_of nats-server) || return 0
  has_own_nats && ! cmp -s "$unpacked/bin/nats-server" $own_nats && is_at_least "$(version_of "$unpacked/bin/nats-server")" "$present"
}

install_archive() {
  if [ "$unpacked" != "$installed" ]; then
    sync -f "$unpacked"
    mv -T "$unpacked" "$installed"
  fi
  install -d /usr/local/bin
  if [ "${former_unit-}" ]; then
    # NSQ's programs have the names of tsq's, and other services may run them.
    link "$installed/bin/tsq"
    ln -sfn "$installed/bin/nsqd" $archives/nsqd.new
    mv -T $archives/nsqd.new $archives/nsqd
  else
    for file in "$installed"/bin/*; do
      [ "${file##*/}" = nats-server ] || link "$file"
    done
  fi
  if [ "$nats" != nats-server ]; then
    install "$installed/bin/nats-server" $own_nats.new
    sync $own_nats.new
    mv $own_nats.new $own_nats
    link $own_nats
  fi
  node=$installed/lib/node
}

# npm refuses to replace a link that it has not made, so an archive's links are removed, and restored if npm fails.
install_with_npm() {
  linked=$(find /usr/local/bin -maxdepth 1 -lname "$archives/*/bin/*" -printf '%l\n')
  for file in $linked; do rm "/usr/local/bin/${file##*/}"; done
  npm install --global --prefix=/usr/local --no-audit --no-fund ./tsq.tgz && return
  for file in $linked; do link "$file"; done
  fail "npm has failed"
}

# A folder that a process still runs from is left for the next time.
remove_former_packages() {
  for folder in "$archives"/*/; do
    [ -d "$folder" ] && [ "$folder" != "$installed/" ] || continue
    if grep -qsF "$folder" /proc/[0-9]*/cmdline; then continue; fi
    # Half a folder must not keep the name of a whole one.
    rm -rf $archives/partial
    mv -T "${folder%/}" $archives/partial
    rm -rf $archives/partial
  done
  [ ! "$installed" ] || rm -rf /usr/local/lib/node_modules/tsq
}

configure_nsqd() {
  put 600 root /etc/tsq admin/*
  put 640 nsqd /etc/nsqd gossip.key users.toml nsqd.cfg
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
  # The unit of release 0.9.0 sets this variable, which has no effect.
  unit=$(systemctl show -p ExecStart -p Environment -p EnvironmentFiles nsqd | sed 's/TSQ_NSQD_SYNC_BY_DEFAULT=true//')
  flags='--config=/etc/nsqd/nsqd.cfg --data-path=/var/lib/nsqd'
  echo "$unit" | grep -qF "nsqd $flags ;" && ! echo "$unit" | grep -q -e TSQ_ -e '^EnvironmentFiles=.' ||
    fail "nsqd.service must run nsqd with just $flags; nothing was changed. Move its data there, and its other flags and variables into that file"
  # NATS gets a fifth of the disk. It has a topic twice while that is being partitioned, and keeps reserves.
  used=$(du -sk /var/lib/nsqd/ | cut -f1)
  [ "${used:-0}" -le $((disk_kib / 20)) ] ||
    fail "/var/lib/nsqd holds $((used / 1024)) MiB; nothing was changed. Repeat \"tsq cluster init\" with a --disk of twenty times that"
  await_others 5 live "Install the other machines first; nothing was changed."
}

requires_tls() { grep -qsx 'tls_required = true' "$1"; }

# An open node does not ask for logins, so only a lack of TLS shows that a client is not ready for them.
check_plain_clients() {
  if ! stats=$(await 5 "$nsqd_url/stats?format=json"); then
    echo "install.sh: warning: cannot tell whether nsqd has clients without TLS, which it will refuse." >&2
    return
  fi
  plain=$(printf %s "$stats" | "$node" -e '
    const { topics, producers } = JSON.parse(fs.readFileSync(0, "utf8"))
    const consumers = (topics ?? []).flatMap(({ channels }) => channels ?? []).flatMap(({ clients }) => clients ?? [])
    const plain = [...(producers ?? []), ...consumers].filter(({ tls }) => !tls)
    const names = plain.map((one) => `${one.remote_address.replace(/:\d+$/, "")} (${one.user_agent ?? "unnamed"})`)
    console.log([...new Set(names)].slice(0, 20).join(", "))')
  [ ! "$plain" ] ||
    fail "nsqd would lock out these clients, which have no TLS: $plain. Nothing was changed here. Give them TLS and a login, or install with --force"
}

# Stops the nsqd of a fleet under its own unit, and puts tsq's unit in its place. Each step can be repeated.
replace_former_nsqd() {
  [ ! -e nats.conf ] || await 120 $monitor/healthz >/dev/null ||
    fail "NATS is not ready; this machine's nsqd still runs as before. Open ports 4222 and 6222 between the machines, and see journalctl -u tsq-nats."
  if [ ! -e $former/stopped ]; then
    install -d -m 700 $former
    if [ ! -e "$former/$former_unit.service" ]; then
      systemctl cat "$former_unit" >$former/unit
      mv $former/unit "$former/$former_unit.service"
    fi
    for file in /etc/nsqd/nsqd.cfg /etc/nsqd/users.toml; do
      [ ! -e $file ] || cp -p $file $former
    done
    # systemd stops these too, such as an archiver, and does not start them again.
    for unit in $(systemctl show -p RequiredBy -p BoundBy -p ConsistsOf --value "$former_unit"); do
      if systemctl is-active --quiet "$unit"; then echo "$unit"; fi
    done >>$former/dependents
    # NSQ writes the messages in its memory to disk only as it stops, so systemd must not kill it meanwhile.
    patience=/run/systemd/system/$former_unit.service.d/zz-tsq.conf
    install -d "${patience%/*}"
    printf '%s\n' '[Service]' TimeoutStopSec=infinity KillSignal=SIGTERM >"$patience"
    systemctl daemon-reload
    systemctl disable --quiet "$former_unit"
    echo "restarting nsqd as tsq's"
    systemctl stop "$former_unit"
    result=$(systemctl show -p Result --value "$former_unit")
    [ "$result" = success ] || echo "$result" >$former/failed-stop
    rm "$patience"
    touch $former/stopped
  fi
  # Another unit may still want the former one, and NSQ would then compete for the ports. A drop-in outlasts a rewrite of the unit.
  if [ "$former_unit" != nsqd ]; then
    install -d "/etc/systemd/system/$former_unit.service.d"
    printf '%s\n' '[Unit]' "AssertPathExists=!$former/stopped" >"/etc/systemd/system/$former_unit.service.d/zz-tsq.conf"
  fi
  [ ! -e /etc/systemd/system/nsqd.service.d ] || mv /etc/systemd/system/nsqd.service.d $former
  configure_nsqd
  put 644 root /etc/systemd/system nsqd.service
  systemctl daemon-reload
  echo "waiting for nsqd, which first imports NSQ's backlog"
  systemctl start --no-block nsqd
  expect nsqd 3600 "$nsqd_url/ready"
  xargs -r systemctl start <$former/dependents
}

[ "$(id -u)" = 0 ] || fail "run it as root"
[ -d /run/systemd/system ] || fail "this machine does not run systemd"
top=$(tar -tzf tsq.tgz 2>/dev/null | head -1)
node=node nats=nats-server unpacked='' installed=''
case $top in
  tsq-*/*)
    unpack_archive
    node=$unpacked/lib/node
    ;;
  *) require_version node 26.0.0 "repeat \"tsq cluster init\" with tsq's archive as --package" ;;
esac
[ "$unpacked" ] || [ ! "${former_unit-}" ] || fail "a machine that was taken over needs tsq's archive; give it to \"tsq cluster init\" as --package"
if needs_archived_nats; then nats=$unpacked/bin/nats-server; fi
[ ! -e nats.conf ] || require_version "$nats" "$oldest_nats" "use an archive of tsq that includes it"
"$node" -e 'net.createServer().listen(0, process.argv[1], process.exit)' "$host" 2>/dev/null ||
  fail "this folder is for $host, which is not an address of this machine"
joins='' takes_over=''
if [ "${former_unit-}" ] && [ ! -e /etc/nsqd/applied/nsqd ]; then
  [ ! -e /etc/nsqd/ca.pem ] || cmp -s ca.pem /etc/nsqd/ca.pem || fail "/etc/nsqd belongs to another cluster; nothing was changed"
  [ -d "$data_path" ] || fail "this machine has no $data_path; nothing was changed. If it is a new one, run \"tsq cluster replace $host\""
  takes_over=yes
elif [ -e /etc/nsqd/nsqd.cfg ] && ! grep -Eq '^[[:space:]]*replicate.to' /etc/nsqd/nsqd.cfg && [ ! -e /etc/nsqd/applied/nsqd ]; then
  check_single_machine
  joins=yes
elif [ -e /etc/nsqd/nsqd.cfg ]; then
  grep -qsxF "host=$host" /etc/nsqd/machine.env && cmp -s ca.pem /etc/nsqd/ca.pem ||
    fail "/etc/nsqd belongs to another machine or cluster, or was set up by hand; nothing was changed"
elif systemctl is-active --quiet nsqd || ! "$node" -e 'net.createServer().listen(process.argv[1], process.exit)' "${http_port:-4151}" 2>/dev/null; then
  # A machine from a fleet's image comes up with NSQ, whose messages would be left behind.
  fail "another nsqd runs on this machine, or port ${http_port:-4151} is in use; nothing was changed. Keep publishers away from that nsqd, let its consumers empty it, and run \"systemctl disable --now\" for its unit"
fi
if [ "$wait" ] && [ -e /etc/nsqd/applied/nsqd ] && requires_tls nsqd.cfg && ! requires_tls /etc/nsqd/nsqd.cfg; then
  check_plain_clients
fi
if ! grep -qsxF "disk_kib=$disk_kib" /etc/nsqd/machine.env; then
  room=$({ df -k --output=avail /var/lib | tail -1; du -sk "${data_path:-/var/lib/nsqd}" /var/lib/tsq-nats /var/backups/tsq 2>/dev/null; } |
    awk '{ sum += $1 } END { printf "%.0f", sum }')
  [ "$room" -ge $((disk_kib * 4 / 5)) ] ||
    fail "/var/lib has room for $((room / 1024)) MiB, not $((disk_kib / 1024)); repeat \"tsq cluster init\" with a smaller --disk"
fi

getent passwd nsqd >/dev/null || useradd --system --user-group nsqd
# On a node of a fleet, other programs may read files in there, or the folder may be what keeps them from its keys.
mode=750
[ ! "${former_unit-}" ] || [ ! "$(find /etc/nsqd -maxdepth 0 -perm -o=x 2>/dev/null)" ] || mode=755
# The former nsqd may have its configuration there, and may have to start again.
[ "${former_user:-root}" = root ] || [ $mode = 755 ] || [ ! -d /etc/nsqd ] || [ ! "$takes_over" ] || usermod -a -G nsqd "$former_user"
install -d -m $mode -g nsqd /etc/nsqd
install -d -m 750 -g nsqd /etc/nsqd/applied
for file in ${fleet_files-}; do
  [ -e "$file" ] || fail "nsqd needs $file, as the fleet's other nodes do. Put it there, and repeat this"
  [ "${former_unit-}" ] || setpriv --reuid=nsqd --regid=nsqd --init-groups test -r "$file" ||
    fail "the user nsqd cannot read $file. Allow that, and repeat this"
done
install -d -m 700 /etc/tsq /var/backups/tsq
if [ "$installed" ]; then
  install_archive
elif ! is_applied package || ! command -v nsqd >/dev/null; then
  install_with_npm
fi
record package tsq.tgz
put 640 nsqd /etc/nsqd machine.env ca.pem host.key host.pem backup.sh
[ "$joins$takes_over" ] || configure_nsqd
put 644 root /etc/systemd/system ./tsq-*.service ./*.timer
[ "$takes_over" ] || put 644 root /etc/systemd/system nsqd.service
systemctl daemon-reload

# A new cluster cannot be ready before all its machines are installed, so only a restart waits for that.
if [ -e nats.conf ]; then
  verdict=$(nats-server -t --config nats.conf 2>&1) || fail "$verdict"
  put 640 nsqd /etc/nsqd nats.conf
  systemctl enable --quiet --now tsq-nats
  expect tsq-nats 60 $monitor/varz
  if [ -e /etc/nsqd/applied/nats ] && ! is_applied nats; then
    # NATS only logs a change that it cannot apply by reloading.
    loaded=$(await 60 $monitor/varz | grep -o '"config_load_time": *"[^"]*"')
    systemctl reload tsq-nats && await 15 $monitor/varz "$loaded" >/dev/null && is_applied nats-unit ||
      restarts_nats=yes
  fi
  if [ "${restarts_nats-}" ] && [ "$prepares" ]; then
    echo "$host is prepared, but its NATS server needs a restart"
    exit
  fi
  if [ "${restarts_nats-}" ]; then
    restart tsq-nats
    expect tsq-nats 600 $monitor/healthz
  fi
  # A new program from an archive needs a restart, as a new unit does.
  set -- tsq-nats.service
  if has_own_nats; then set -- "$@" $own_nats; fi
  record nats-unit "$@"
  record nats nats.conf host.pem "$@"
fi

if [ "$prepares" ]; then
  echo "$host is prepared"
  exit
fi
if [ "$joins" ]; then
  # They are ready once all three NATS servers work together.
  await_others 120 ready "See its journalctl -u nsqd -u tsq-nats, and repeat this. This machine's nsqd is still configured as before."
  touch $recovering
  configure_nsqd
fi
# An nsqd that is still starting has read the former configuration, but does not count as active yet.
[ "$(systemctl show -p SubState --value nsqd)" != start-post ] || systemctl start nsqd 2>/dev/null || true
if [ "$takes_over" ]; then
  replace_former_nsqd
elif systemctl is-active --quiet nsqd && ! is_applied nsqd; then
  restart nsqd
  [ ! -e /etc/nsqd/applied/nsqd ] || expect nsqd 600 "$nsqd_url/ready"
fi
systemctl enable --quiet nsqd
systemctl start nsqd || exited nsqd "does not start"
systemctl enable --quiet --now tsq-backup.timer
expect nsqd 60 "$nsqd_url/live"
record nsqd nsqd.cfg nsqd.service tsq.tgz
if [ -e $recovering ]; then
  # After a downgrade, tsq may lack the command.
  if tsq --help | grep -q ok-to-stop; then
    tsq ok-to-stop --wait="${wait:-10m}" $replaced $connection ||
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
remove_former_packages
# Once, and only now, so that the node serves while the operator looks into it.
if [ -e $former/failed-stop ]; then
  result=$(cat $former/failed-stop)
  rm $former/failed-stop
  fail "tsq runs here now, but the former nsqd has not stopped cleanly ($result), so the messages in its memory may be lost. See journalctl -u $former_unit before you go on with the other machines"
fi
echo "$host is installed"
