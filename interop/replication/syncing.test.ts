// nsqd replicates only to NATS servers that are known to sync.

import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { findFreePort, NatsCluster, NsqdProcess, until } from '@tsq/testing'
import { buildNatsServer } from '../build.ts'
import { prepareOrSkip } from '../skip.ts'

const WAIT = { timeoutMs: 90_000, everyMs: 250 }

async function untilPublishGets(nsqd: NsqdProcess, pattern: RegExp): Promise<void> {
  const matches = async (): Promise<boolean> => {
    const { status, text } = await nsqd.post('/pub?topic=orders', 'x')
    return pattern.test(`${status} ${text}`)
  }
  await until(`a publish gets ${pattern}`, matches, WAIT)
}

test('nsqd does not start if it could never learn that NATS syncs', async () => {
  const unused = `127.0.0.1:${await findFreePort()}`
  for (const monitor of [[], [`--replicate-monitor=${unused}`]]) {
    const nsqd = new NsqdProcess({ flags: [`--replicate-to=nats://${unused}`, ...monitor] })
    assert.equal((await nsqd.ended).code, 1)
    await assert.rejects(nsqd.stop(), /sync_interval: always.*--replicate-assume-synced/)
  }
})

test('nsqd replicates only while no server is unverified or known not to sync', async (t) => {
  const program = await prepareOrSkip(t, buildNatsServer)
  if (program === undefined) return
  await using nats = await NatsCluster.start(program)
  const flagsWith = (monitors: readonly string[]): string[] => [
    `--replicate-to=${nats.urls.join()}`,
    `--replicate-monitor=${monitors.join()}`,
    '--replicated-topics=orders',
    '--quorum-timeout=10s',
  ]
  {
    const monitors = nats.monitors.with(2, `127.0.0.1:${await findFreePort()}`)
    await using doubting = await NsqdProcess.start({ flags: flagsWith(monitors) })
    await doubting.publish('local', 'x')
    const { status, text } = await doubting.post('/pub?topic=orders', 'x')
    assert.equal(status, 503, text)
    const hasReason = (): boolean => doubting.output.includes('cannot verify syncing on nats-3')
    await until('the reason is logged', hasReason, WAIT)
  }

  await using nsqd = await NsqdProcess.start({ flags: flagsWith(nats.monitors) })
  // `tsq cluster install` asks this before any topic exists.
  const hasCaughtUp = async (): Promise<boolean> => {
    const { catch_up: found } = JSON.parse(await nsqd.get('/diagnosis'))
    return found?.behind.length === 0 && found.error === undefined
  }
  await until('every NATS server is known to have caught up', hasCaughtUp, WAIT)
  await untilPublishGets(nsqd, /^200/)
  const server = nats.servers[2]!
  const config = readFileSync(server.configFile, 'utf8')
  const restartWith = async (text: string): Promise<void> => {
    writeFileSync(server.configFile, text)
    await server.stop()
    await nats.start()
  }
  await restartWith(config.replace('sync_interval: always', 'sync_interval: "2m"'))
  await untilPublishGets(nsqd, /^503.*does not sync/)
  assert.match(await nsqd.get('/ready'), /NATS does not sync/)
  await restartWith(config)
  await untilPublishGets(nsqd, /^200/)
})
