import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'

import { batch, Client, findFreePort, type Frame, TempFolder, until } from '@tsq/testing'

import { Replayer } from '../../src/replay/nsq/replayer.ts'
import { TestNsqd } from '../nsq/support/nsqd.ts'
import { each, optionsFor, publish } from './support/recorded.ts'

/** Drains a topic, which must have at least `least` messages. */
async function bodiesIn(address: string, httpGet: (url: string) => Promise<string>, least: number) {
  using client = await Client.open(address)
  await client.subscribe('orders', 'all', 2_000)
  const bodies: string[] = []
  const isEmpty = async (): Promise<boolean> => {
    const text = await httpGet('/stats?format=json&topic=orders')
    const { topics } = JSON.parse(text) as { topics: { channels: Record<string, number>[] }[] }
    const [channel] = topics[0]?.channels ?? []
    return channel?.['depth'] === 0 && channel['in_flight_count'] === 0
  }
  const take = (frames: readonly Frame[]): void => {
    for (const frame of frames) {
      bodies.push(frame.text)
      client.finish(frame)
    }
  }
  while (bodies.length < least) take(await client.take(1))
  await until('the channel is empty', async () => {
    take(client.messages)
    client.frames.length = 0
    return isEmpty()
  })
  return bodies
}

test('every kind of publish arrives unchanged', async () => {
  await using nsqd = await TestNsqd.start()
  const { tcpAddress } = nsqd.process
  const replayer = new Replayer(optionsFor([tcpAddress]))
  await replayer.run(() =>
    each([
      publish(1, 0),
      publish(2, 1, { command: 'MPUB', body: batch(['a', 'b', 'c']) }),
      publish(3, 2, { command: 'DPUB', delayMs: 20, body: Buffer.from('later') }),
      publish(4, 3, { command: 'PUB_EXT', body: Buffer.from('\0\n{"name":1}!headed') }),
      publish(5, 4, { command: 'MPUB', body: Buffer.from('broken') }),
      publish(6, 5, { topic: 'not a topic' }),
    ]),
  )
  const bodies = await bodiesIn(tcpAddress, (url) => nsqd.process.get(url), 6)
  assert.deepEqual(new Set(bodies), new Set(['message 1', 'a', 'b', 'c', 'later', '!headed']))
  const { account } = replayer
  assert.deepEqual([account.recorded, account.leftOut], [6, 1])
  const { due, acked, refused, givenUp, messages } = account.total
  assert.deepEqual(
    { due, acked, refused, givenUp, messages },
    { due: 5, acked: 4, refused: 1, givenUp: 0, messages: 7 },
  )
  assert.deepEqual([...account.refusals], [['ERR_TOPIC_NAME', 1]])
})

test('a refusal names the flag of the limit that was exceeded', async () => {
  await using nsqd = await TestNsqd.start('--max-msg-size=64')
  const replayer = new Replayer(optionsFor([nsqd.process.tcpAddress]))
  await replayer.run(() => each([publish(1, 0, { body: Buffer.alloc(65, 'x') })]))
  assert.match(replayer.account.refusalTexts.get('E_BAD_MESSAGE')!, /see nsqd's --max-msg-size/)
})

test('a target that is killed and restarted gets everything, and duplicates are counted', async () => {
  using folder = new TempFolder('replayed')
  const port = await findFreePort()
  const flags = [`--tcp-address=127.0.0.1:${port}`, `--data-path=${folder.path}`]
  const first = await TestNsqd.start(...flags)
  const address = first.process.tcpAddress
  const publishes = Array.from({ length: 6_000 }, (_, index) => publish(index, index / 4))
  const replayer = new Replayer(optionsFor([address], { speed: 1, giveUpAfterMs: 60_000 }))
  const played = replayer.run(() => each(publishes))
  await until('a thousand are acked', () => replayer.account.total.acked > 1_000)
  await first.process.end('SIGKILL')
  await sleep(100)
  await using second = await TestNsqd.start(...flags)
  await played
  const { due, acked, refused, givenUp, maybeTwice } = replayer.account.total
  assert.deepEqual(
    { due, acked, refused, givenUp },
    { due: 6_000, acked: 6_000, refused: 0, givenUp: 0 },
  )
  const bodies = await bodiesIn(address, (url) => second.process.get(url), 6_000)
  assert.equal(new Set(bodies).size, 6_000)
  assert.ok(bodies.length <= 6_000 + maybeTwice, `${bodies.length - 6_000} extra > ${maybeTwice}`)
})

test('publishes to an unreachable target are given up', async () => {
  const port = await findFreePort()
  const replayer = new Replayer(optionsFor([`127.0.0.1:${port}`], { giveUpAfterMs: 300 }))
  await replayer.run(() => each([publish(1, 0), publish(2, 0)]))
  const { due, givenUp } = replayer.account.total
  assert.deepEqual({ due, givenUp }, { due: 2, givenUp: 2 })
})

test('publishes are split among targets by connection', async () => {
  await using one = await TestNsqd.start()
  await using other = await TestNsqd.start()
  const targets = [one.process.tcpAddress, other.process.tcpAddress]
  const replayer = new Replayer(optionsFor(targets, { isMirrored: false }))
  const publishes = Array.from({ length: 300 }, (_, index) => publish(index, 0))
  await replayer.run(() => each(publishes))
  const counts = replayer.account.tallies.map(({ acked }) => acked)
  assert.deepEqual(
    counts.toSorted((a, b) => a - b),
    [100, 200],
  )
})

test('a mapped target gets only the traffic of its recorded nsqd', async () => {
  await using one = await TestNsqd.start()
  await using other = await TestNsqd.start()
  const targets = [`b:4150=${one.process.tcpAddress}`, `c:4150=${other.process.tcpAddress}`]
  const replayer = new Replayer(optionsFor(targets))
  const fromC = { number: 9, client: 'a:1', nsqd: 'c:4150', clientId: '' }
  const fromElsewhere = { ...fromC, nsqd: 'd:4150' }
  await replayer.run(() =>
    each([
      publish(1, 0),
      publish(2, 0),
      publish(3, 0, { connection: fromC }),
      publish(4, 0, { connection: fromElsewhere }),
    ]),
  )
  const got = replayer.account.tallies.map(({ target, acked }) => [target, acked])
  assert.deepEqual(got, [
    [one.process.tcpAddress, 2],
    [other.process.tcpAddress, 1],
  ])
  assert.equal(replayer.account.leftOut, 1)
})

test('only publishes later than dropAfterMs are dropped', async () => {
  const port = await findFreePort()
  const options = { giveUpAfterMs: 400, dropAfterMs: 100, speed: 1, maxConnections: 1 }
  const replayer = new Replayer(optionsFor([`127.0.0.1:${port}`], options))
  // The lane accepts 1,000 publishes, and then blocks until these are given up.
  await replayer.run(() => each(Array.from({ length: 1_500 }, (_, index) => publish(index, 0))))
  const { due, dropped, givenUp } = replayer.account.total
  assert.equal(due + dropped, 1_500)
  assert.ok(due > 0 && due <= 1_000, `${due} due`)
  assert.equal(givenUp, due)
})
