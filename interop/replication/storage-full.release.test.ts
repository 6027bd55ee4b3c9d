// NATS runs out of storage, by a server's limit or by the account's.

import assert from 'node:assert/strict'
import { suite, test } from 'node:test'

import { Consumer, Producer } from '@tsq/client'
import { DaemonProcess, NatsCluster, scriptOf, TempFolder, until } from '@tsq/testing'

import { buildNatsServer } from '../build.ts'
import { prepareOrSkip } from '../skip.ts'

const WAIT = { timeoutMs: 120_000, everyMs: 200 }
const PADDING = 'x'.repeat(500_000)
const SERVER_LIMIT = { maxFileStore: '24MB' }

function account(limits: string, user = '') {
  return {
    config: `accounts { A { jetstream { ${limits} }, users [{ user: a, password: a, ${user} }] } }\nno_auth_user: a`,
    login: { user: 'a', pass: 'a' },
  }
}

const CASES = [
  {
    name: "a server's limit, with a pending message at the head",
    limits: SERVER_LIMIT,
    isPinned: true,
  },
  {
    name: "the account's limit, with a pending message at the head",
    limits: account('max_file: 72MB'),
    isPinned: true,
  },
  { name: 'a burst that is larger than the reserve', limits: SERVER_LIMIT, burst: 80 },
  {
    name: 'permissions that forbid the reserve',
    limits: account('max_file: 72MB', 'permissions { publish { deny: "tsq.reserve.*" } }'),
    hasReserve: false,
  },
]

suite('a full NATS refuses publishes, says why, and recovers once they are consumed', () => {
  for (const { name, limits, isPinned = false, burst = 1, hasReserve = true } of CASES) {
    test(name, async (t) => {
      const program = await prepareOrSkip(t, buildNatsServer)
      if (program === undefined) return
      await using nats = await NatsCluster.start(program, limits)
      using folder = new TempFolder('nats-full')
      await using nsqd = new DaemonProcess([
        process.execPath,
        scriptOf('nsqd'),
        `--data-path=${folder.path}`,
        '--tcp-address=127.0.0.1:0',
        '--http-address=127.0.0.1:0',
        `--replicate-to=${nats.urls.join(',')}`,
        '--replicate-assume-synced',
        '--quorum-timeout=10s',
      ])
      await nsqd.listening()
      const replication = async () => JSON.parse(await nsqd.get('/stats?format=json')).replication
      await until('it has joined', async () => (await replication()).state === 'open', WAIT)
      await until(
        'the reserve is settled',
        () =>
          nsqd.output.includes(hasReserve ? 'reserved' : 'failed to update the storage reserve'),
        WAIT,
      )
      // Another topic would get another shard.
      if (isPinned)
        assert.equal((await nsqd.post('/pub?topic=orders&defer=3000000', 'pending')).status, 200)

      const pending = new Set<number>()
      for (let sent = 0; (await replication()).state !== 'full'; sent += burst) {
        assert.ok(sent < 200, 'NATS has no limit')
        const ids = Array.from({ length: burst }, (_, i) => sent + i)
        await Promise.all(
          ids.map(async (id) => {
            if ((await nsqd.post('/pub?topic=orders', `${id} ${PADDING}`)).status === 200)
              pending.add(id)
          }),
        )
      }
      await using producer = new Producer({ nsqd: nsqd.tcpAddress })
      if (hasReserve) {
        assert.match((await replication()).error, /storage is full/)
        assert.match((await nsqd.post('/pub?topic=orders', 'x')).text, /storage is full/)
        await assert.rejects(producer.publish('orders', 'x'), /storage is full/)
      }

      await using consumer = new Consumer({
        topic: 'orders',
        channel: 'c',
        nsqd: nsqd.tcpAddress,
      })
      consumer.run((message) => void pending.delete(Number.parseInt(message.text(), 10)))
      await until('all acknowledged messages are consumed', () => pending.size === 0, WAIT)
      await until(
        'publishes resume',
        async () => (await nsqd.post('/pub?topic=orders', PADDING)).status === 200,
        WAIT,
      )
      if (!isPinned) return
      const [orders] = JSON.parse(await nsqd.get('/stats?format=json&topic=orders')).topics
      assert.equal(orders.channels[0].deferred_count, 1, 'the pending message is kept')
    })
  }
})
