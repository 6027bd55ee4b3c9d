// NATS turns JetStream off when its disk is full, and only a restart brings it back.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { until } from '@tsq/testing'

import { prepareOrSkip } from '../../skip.ts'
import { buildArchive } from '../archive.ts'
import { type Machine, Site } from './site.ts'

const HOSTS = ['10.0.0.11', '10.0.0.12', '10.0.0.13']
const AS_ADMIN = 'export TSQ_CLI_CONNECTION_FILE=$PWD/tsq-cluster/admin/connection.toml\n'

test('a restart brings back the NATS server whose disk has been full', async (t) => {
  await using site = await prepareOrSkip(t, () => Site.start())
  if (site === undefined) return
  const computer = await site.boot('10.0.0.2')
  await buildArchive(computer.at('/root'))
  await computer.run('tar -xzf tsq-*.tar.gz; ln -s $PWD/tsq-*/bin/tsq /usr/local/bin')
  const machines = await Promise.all(HOSTS.map((host) => site.boot(host)))
  const [, , third] = machines as [Machine, Machine, Machine]
  await third.run('mkdir /var/lib/tsq-nats; mount -t tmpfs -o size=4G tmpfs /var/lib/tsq-nats')
  await computer.run(`tsq cluster init --disk=10GB ${HOSTS.join(' ')}; tsq cluster install --wait=90s
${AS_ADMIN}tsq channel create orders billing`)

  await third.run(`mount -o remount,size=16M /var/lib/tsq-nats
! cat /dev/zero >/var/lib/tsq-nats/filler`)
  const isOff = async (): Promise<boolean> => {
    await computer.attempt(`${AS_ADMIN}tsq pub orders "$(seq -s , 9999)"`)
    return /"disabled": true/.test(await third.run('curl -fsS 127.0.0.1:8222/jsz'))
  }
  await until('JetStream is off', isOff, { timeoutMs: 60_000, everyMs: 500 })
  await third.run('rm /var/lib/tsq-nats/filler; mount -o remount,size=4G /var/lib/tsq-nats')

  const refused = await computer.attempt('tsq cluster restart --wait=1s 10.0.0.11')
  assert.equal(refused.code, 1)
  assert.doesNotMatch(refused.output, /restarting/)
  const output = await computer.run('tsq cluster restart --wait=90s 10.0.0.13')
  assert.match(output, /restarting tsq-nats at once/)
})
