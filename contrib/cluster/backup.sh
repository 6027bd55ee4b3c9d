#!/bin/sh
# Backs up the cluster and this node's local topics, and deletes the oldest backups beyond the budget. Run by tsq-backup.timer.
set -eu
. /etc/nsqd/machine.env
cd /var/backups/tsq
now=$(date -u +%Y%m%dT%H%M%SZ)
status=0
rm -f nightly-*.partial incomplete*.partial

back_up() (
  # The disk may be the brokers' too. This counts blocks of 512 bytes, so a file can take half of the free space.
  ulimit -f $(($(df -k --output=avail . | tail -1)))
  exec tsq backup "$@"
)

# An incomplete backup must not displace a complete one, so each gets its name only after it has succeeded.
rm -f incomplete-node.tsqbackup incomplete.tsqbackup
back_up "${data_path:-/var/lib/nsqd}" incomplete-node.tsqbackup && mv incomplete-node.tsqbackup "nightly-$now-node.tsqbackup" || status=1
back_up incomplete.tsqbackup && mv incomplete.tsqbackup "nightly-$now-cluster.tsqbackup" || status=1

total=0 count=0 kinds=
for file in $(ls -r | grep '^nightly-[0-9TZ]*-[a-z]*\.tsqbackup$'); do
  total=$((total + $(du -k "$file" | cut -f1))) count=$((count + 1))
  case $kinds in
    *"${file##*-}"*) [ $total -le "$backup_kib" ] && [ $count -le 14 ] || rm -v "$file" ;;
    *) kinds="$kinds ${file##*-}" ;;
  esac
done
exit $status
