// A fleet of tsq that was set up by hand is taken over, and then changed through `tsq cluster install`.

import assert from 'node:assert/strict'
import { copyFileSync } from 'node:fs'
import { test } from 'node:test'

import { prepareOrSkip } from '../../skip.ts'
import { buildArchive } from '../archive.ts'
import { Site } from './site.ts'

const HOSTS = ['10.0.0.11', '10.0.0.12', '10.0.0.13']
const AS_ADMIN = 'export TSQ_CLI_CONNECTION_FILE=$PWD/tsq-cluster/admin/connection.toml\n'

/** Its unit has another name than the cluster's, and one option is a variable. */
const setUp = (host: string): string => `mkdir /opt/tsq /var/lib/queue
tar -xzf tsq.tar.gz -C /opt/tsq --strip-components=1
cat >/etc/systemd/system/queue.service <<END
[Service]
Environment=TSQ_NSQD_MSG_TIMEOUT=25s
WorkingDirectory=/var/lib/queue
ExecStart=/opt/tsq/bin/nsqd --broadcast-address=${host} --node-id ${host.slice(-2)}
END
systemctl daemon-reload
systemctl start queue
post() { curl -fsS --retry 30 --retry-delay 1 --retry-connrefused -d "\${2-}" "http://127.0.0.1:4151/$1"; }
post 'topic/create?topic=orders'
post 'channel/create?topic=orders&channel=billing'
post 'mpub?topic=orders' "$(seq -f ${host}-%g 100)"`

test('tsq by hand becomes a cluster, whose lost machine is replaced at a new address', async (t) => {
  await using site = await prepareOrSkip(t, () => Site.start())
  if (site === undefined) return
  const computer = await site.boot('10.0.0.2')
  const archive = await buildArchive(computer.at('/root'))
  await computer.run('tar -xzf tsq-*.tar.gz; ln -s $PWD/tsq-*/bin/tsq /usr/local/bin')
  const machines = await Promise.all(HOSTS.map((host) => site.boot(host)))
  for (const machine of machines) copyFileSync(archive, machine.at('/root/tsq.tar.gz'))
  await Promise.all(machines.map((machine, i) => machine.run(setUp(HOSTS[i]!))))

  const takeOver = `tsq cluster take-over --disk=10GB --wait=90s --package=$(echo tsq-*.tar.gz) ${HOSTS.join(' ')}`
  assert.match((await computer.attempt(takeOver)).output, /name nsqd's unit with --unit/)
  await computer.run(`${takeOver} --unit=queue`)
  const config = await machines[1]!.run(
    'cat /etc/nsqd/nsqd.cfg; ! systemctl start queue && ! systemctl is-active queue',
  )
  assert.match(config, /^id = 12$[^]*^msg_timeout = "25s"$/m)

  // The cluster has only two NATS servers now, so it cannot afford the restart that this option needs.
  await machines[2]!.destroy()
  await computer.run(
    "echo 'max_rdy_count = 1000' >>tsq-cluster/nsqd.extra.cfg; tsq cluster init --package=$(echo tsq-*.tar.gz)",
  )
  assert.match((await computer.attempt('tsq cluster install')).output, /nothing was changed.*SSH/)
  const refused = await computer.attempt('tsq cluster install --wait=1s 10.0.0.11')
  assert.equal(refused.code, 1)
  assert.match(refused.output, /nsqd needs a restart, which the cluster cannot afford/)

  const bodies = await computer.run(
    `${AS_ADMIN}timeout 90 /root/tsq-*/bin/nsq_tail --topic=orders --channel=billing -n 300 2>/dev/null`,
  )
  assert.equal(new Set(bodies.match(/^10\.0\.0\.1\d-\d+$/gm)).size, 300)
  const successor = await site.boot('10.0.0.15')
  await computer.run('tsq cluster replace 10.0.0.13 10.0.0.15')
  // As if it came from the fleet's image.
  copyFileSync(archive, successor.at('/root/tsq.tar.gz'))
  await successor.run(setUp('10.0.0.15'))
  const forced = await computer.attempt('tsq cluster install --force')
  assert.match(forced.output, /another nsqd runs on this machine.*nothing was changed/)
  await successor.run('systemctl stop queue')
  const early = await computer.attempt('tsq cluster install --wait=1s 10.0.0.11')
  assert.match(early.output, /nsqd needs a restart, which the cluster cannot afford/)
  const replaced = await computer.attempt('tsq cluster install --wait=90s', console.log)
  assert.equal(replaced.code, 0)
  assert.deepEqual(replaced.output.match(/restarting.*|warning/g), Array(2).fill('restarting nsqd'))

  const init = 'tsq cluster init --package=$(echo tsq-*.tar.gz)'
  const lockedOut = await computer.attempt(`${init} --require-logins
exec 3<>/dev/tcp/10.0.0.11/4150; printf '  V2SUB orders billing\\n' >&3; head -c 10 <&3 >/dev/null
tsq cluster install --wait=90s`)
  assert.match(lockedOut.output, /would lock out these clients, which have no TLS: 10\.0\.0\.2 /)
  assert.doesNotMatch(lockedOut.output, /restarting/)
  assert.doesNotMatch((await computer.attempt(`${AS_ADMIN}tsq status`)).output, /can't be read/)
  await computer.run('tsq cluster install --wait=90s')
  for (const host of ['10.0.0.11', '10.0.0.15']) {
    const { output } = await computer.attempt(`curl -sS -d x '${host}:4151/pub?topic=orders'`)
    assert.match(output, /TLS_REQUIRED/)
  }
  await computer.run(`${AS_ADMIN}tsq pub orders x`)

  await computer.run(`${init} --reopen; tsq cluster install --wait=90s`)
  assert.equal(await computer.run("curl -fsS -d x '10.0.0.11:4151/pub?topic=orders'"), 'OK\n')
})
