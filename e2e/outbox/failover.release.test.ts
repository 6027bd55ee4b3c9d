import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'

import { KeyProgress, NsqdProcess, type Numbered, until } from '@tsq/testing'
import { poolerMissing } from '@tsq/testing/postgres'
import { Client } from 'pg'
import { Outbox } from 'tsq'

import { DISRUPTIONS, Servers } from '../postgres/servers.ts'
import { connect, emptied, metric, outboxCommand, readAll, startRelay } from './setup.ts'

const KEYS = 8
const outbox = new Outbox<{ orders: Numbered }>()

/** Commits the next numbers of a key, and reconnects after a failure. Returns the last one that was confirmed. */
async function write(servers: Servers, key: number, done: AbortSignal): Promise<number> {
  let confirmed = 0
  while (!done.aborted) {
    const client = new Client({ connectionString: servers.applicationUrl })
    client.on('error', () => {})
    try {
      await client.connect()
      while (!done.aborted) {
        await client.query('BEGIN')
        const text = 'UPDATE accounts SET n = n + 1 WHERE key = $1 RETURNING key, n'
        const [row] = (await client.query<Numbered>(text, [key])).rows
        await outbox.publish(client, 'orders', row!, { key: String(key) })
        await client.query('COMMIT')
        confirmed = row!.n
        await sleep(5)
      }
    } catch {
      await sleep(100)
    }
    await client.end()
  }
  return confirmed
}

for (const [name, { isPooled, disrupt }] of Object.entries(DISRUPTIONS)) {
  test(
    `every committed row is stored once and in order: ${name}`,
    { skip: poolerMissing() },
    async (t) => {
      await using servers = await Servers.start(isPooled)
      await outboxCommand('create', `--postgres-url=${servers.url}`)
      await servers.primary.query(
        `CREATE TABLE accounts AS SELECT generate_series(1, ${KEYS}) AS key, 0 AS n`,
      )
      await using nsqd = await NsqdProcess.start()
      await nsqd.createTopic('orders', 'all')
      // Without an order for consumers, the test sees the order in which the rows were stored.
      await nsqd.configureTopic('orders', { dedupe_by: 'id', dedupe_for: '1h', order_by: 'off' })
      await using first = await startRelay(servers.url, nsqd)
      await using second = await startRelay(servers.url, nsqd)
      const depth = async () => (await nsqd.channel('orders', 'all'))!.depth
      const progresses = async (): Promise<void> => {
        const goal = (await depth()) + 1_000
        await until('rows arrive', async () => (await depth()) > goal, {
          timeoutMs: 60_000,
          everyMs: 100,
        })
      }

      const done = new AbortController()
      const writers = Array.from({ length: KEYS }, (_, i) => write(servers, i + 1, done.signal))
      try {
        await progresses()
        await disrupt(servers)
        await progresses()
      } finally {
        done.abort()
      }
      const confirmed = await Promise.all(writers)
      await using db = await connect(servers.primary.url)
      await emptied(db)
      const { rows } = await db.query<Numbered>('SELECT key, n FROM accounts')
      assert.deepEqual(
        rows.filter(({ key, n }) => n < confirmed[key - 1]!),
        [],
      )
      const messages = await readAll(nsqd, 'orders', 'all')
      const progress = new KeyProgress()
      for (const message of messages) {
        progress.delivered(message.json<Numbered>())
        progress.finished(message.json<Numbered>())
      }
      assert.ifError(progress.failure)
      progress.assertComplete(new Map(rows.map(({ key, n }) => [key, n])))
      assert.equal(
        messages.length,
        rows.reduce((sum, { n }) => sum + n, 0),
      )
      const active = async () =>
        (await metric(first, 'outbox_active')) + (await metric(second, 'outbox_active'))
      await until('one relay is active', async () => (await active()) === 1)
      t.diagnostic(`${messages.length} rows`)
    },
  )
}
