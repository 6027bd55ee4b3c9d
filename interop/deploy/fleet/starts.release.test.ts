// When nsqd's unit counts as started, and what the install script does if a server starts or stops badly.

import assert from 'node:assert/strict'
import { copyFileSync } from 'node:fs'
import { test } from 'node:test'

import { buildReference } from '../../build.ts'
import { prepareOrSkip } from '../../skip.ts'
import { buildArchive } from '../archive.ts'
import { type Machine, Site } from './site.ts'

const HOSTS = ['10.0.0.11', '10.0.0.12', '10.0.0.13']
const AS_ADMIN = 'export TSQ_CLI_CONNECTION_FILE=$PWD/tsq-cluster/admin/connection.toml\n'

/** Adds a unit that connects once, and fails if that is refused. */
const addDependent = (target: string): string => `cat >/etc/systemd/system/dependent.service <<END
[Unit]
Requires=nsqd.service
After=nsqd.service
[Service]
Type=oneshot
RemainAfterExit=true
ExecStart=curl -fsS ${target}
END
systemctl daemon-reload`

async function startComputer(site: Site): Promise<Machine> {
  const computer = await site.boot('10.0.0.2')
  await buildArchive(computer.at('/root'))
  await computer.run(`mkdir /opt/tsq; tar -xzf tsq-*.tar.gz -C /opt/tsq --strip-components=1
ln -s /opt/tsq/bin/* /usr/local/bin`)
  return computer
}

test('other units start once nsqd listens, on one machine and in a cluster', async (t) => {
  await using site = await prepareOrSkip(t, () => Site.start())
  if (site === undefined) return
  const computer = await startComputer(site)
  await computer.run(`useradd --system --user-group nsqd; mkdir /etc/nsqd
cp /opt/tsq/lib/tsq/contrib/systemd/nsqd.service /etc/systemd/system`)
  for (const [tcp, http, target] of [
    ['127.0.0.1:5150', '127.0.0.1:5151', '127.0.0.1:5151/ping'],
    ['/var/lib/nsqd/tcp', '/var/lib/nsqd/http', '--unix-socket /var/lib/nsqd/http localhost/ping'],
  ]) {
    // The unit's own wait would end later than this one.
    await computer.run(`printf 'tcp_address = "${tcp}"\\nhttp_address = "${http}"\\n' >/etc/nsqd/nsqd.cfg
${addDependent(target!)}
for _ in 1 2 3 4 5; do timeout 100 systemctl start dependent; systemctl stop nsqd; done`)
  }
  const failed = await computer.attempt(
    'echo = >/etc/nsqd/nsqd.cfg; timeout 100 systemctl start nsqd',
  )
  assert.equal(failed.code, 1)
  await computer.run('systemctl stop nsqd')

  const [first] = (await Promise.all(HOSTS.map((host) => site.boot(host)))) as [Machine]
  const install = 'tsq cluster install --wait=90s'
  await computer.run(`tsq cluster init --disk=10GB ${HOSTS.join(' ')}; ${install}`)
  await first.run(
    `${addDependent('127.0.0.1:4151/live')}; systemctl stop nsqd; systemctl start dependent`,
  )

  // Only the machine can tell that this file has no certificate.
  const broken = await computer.attempt(`cp tsq-cluster/nsqd.extra.cfg good.cfg
printf 'lookupd_tls = true\\nlookupd_tls_root_ca_file = "/etc/hosts"\\n' >>tsq-cluster/nsqd.extra.cfg
${install}`)
  assert.equal(broken.code, 1)
  assert.match(broken.output, /FATAL.*\/etc\/hosts[^]*nsqd does not start/)
  assert.equal(broken.output.match(/restarting/g)?.length, 1)
  await computer.run(`cp good.cfg tsq-cluster/nsqd.extra.cfg; ${install}`)
})

test('a takeover halts after an unclean stop of NSQ, and reports a crash loop', async (t) => {
  await using site = await prepareOrSkip(t, () => Site.start())
  if (site === undefined) return
  const computer = await startComputer(site)
  const machines = await Promise.all(HOSTS.map((host) => site.boot(host)))
  for (const [i, machine] of machines.entries()) {
    copyFileSync(await buildReference('nsqd'), machine.at('/root/nsqd'))
    await machine.run(`install nsqd /usr/local/bin; mkdir /var/lib/queue
cat >/etc/systemd/system/nsqd.service <<'END'
[Service]
ExecStart=/usr/local/bin/nsqd --data-path=/var/lib/queue --broadcast-address=${HOSTS[i]}
${i === 0 ? "ExecStop=sh -c 'kill -KILL $MAINPID; sleep 1'" : ''}
END
systemctl daemon-reload; systemctl start nsqd
post() { curl -fsS --retry 30 --retry-delay 1 --retry-connrefused -d ${HOSTS[i]} "127.0.0.1:4151/$1"; }
post 'topic/create?topic=t'; post 'channel/create?topic=t&channel=c'; post 'pub?topic=t'`)
  }
  const [, second, third] = machines as [Machine, Machine, Machine]
  const runsNsq =
    '[ $(readlink /proc/$(systemctl show -P MainPID nsqd)/exe) = /usr/local/bin/nsqd ]'
  const takeOver = `tsq cluster take-over --disk=10GB --wait=90s ${HOSTS.join(' ')}`

  const killed = await computer.attempt(takeOver)
  assert.equal(killed.code, 1)
  assert.match(killed.output, /10.0.0.11: .*has not stopped cleanly \(signal\)/)
  await second.run(runsNsq)

  // NSQ has not needed the HTTPS port.
  await second.run(`cat >/etc/systemd/system/squatter.service <<END
[Service]
ExecStart=/usr/local/bin/nsqd --data-path=/tmp --tcp-address=:4152 --http-address=:5151
END
systemctl daemon-reload; systemctl start squatter`)
  const looping = await computer.attempt(takeOver)
  assert.equal(looping.code, 1)
  assert.match(looping.output, /10.0.0.12: .*FATAL.*4152[^]*nsqd keeps exiting/)
  await third.run(runsNsq)

  await second.run('systemctl stop squatter')
  await computer.run(takeOver)
  // The first machine's message was only in the memory of the NSQ that was killed.
  const bodies = await computer.run(`${AS_ADMIN}timeout 90 tsq tail --channel=c -n 2 t`)
  assert.deepEqual(bodies.match(/^[\d.]+$/gm)?.toSorted(), HOSTS.slice(1))
})
