import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'

import {
  type DaemonProcess,
  KeyProgress,
  NsqdProcess,
  type Numbered,
  Random,
  until,
} from '@tsq/testing'
import { TestPostgres } from '@tsq/testing/postgres'
import { Outbox } from 'tsq'

import type { Kills } from '../crash/long-form.ts'
import { connect, emptied, metric, outboxCommand, readAll, startRelay } from './setup.ts'

const WRITERS = 16
const KEYS = 40
const MAX_UPTIME_MS = 400

const outbox = new Outbox<{ orders: Numbered & { isCommitted: boolean } }>()

/**
 * Kills the active relay and nsqd in each round, while writers commit and roll back. Returns how many rows were
 * committed.
 *
 * @throws unless exactly those rows are stored, once each and in order per key.
 */
export async function runRounds({ seed, rounds, ackAfter }: Kills): Promise<number> {
  const random = new Random(seed)
  await using postgres = await TestPostgres.start()
  await using admin = await connect(postgres.url)
  assert.equal((await outboxCommand('create', `--postgres-url=${postgres.url}`)).code, 0)
  await admin.query(`CREATE TABLE accounts AS SELECT generate_series(1, ${KEYS}) AS key, 0 AS n`)
  const flags = [`--ack-after=${ackAfter}`]
  await using nsqd = await NsqdProcess.start({ flags, keepsPorts: true, killsOnDispose: true })
  await nsqd.createTopic('orders', 'all')
  // Without an order for consumers, the test sees the order in which the rows were stored.
  await nsqd.configureTopic('orders', { dedupe_by: 'id', dedupe_for: '1h', order_by: 'off' })
  await using first = await startRelay(postgres.url, nsqd)
  await using second = await startRelay(postgres.url, nsqd)

  const done = new AbortController()
  const writers = Promise.all(
    Array.from({ length: WRITERS }, (_, i) =>
      write(postgres.url, new Random(seed * 100 + i), done.signal),
    ),
  )
  try {
    for (let round = 0; round < rounds; round++) {
      const relay = await publishing([first, second])
      await sleep(random.between(5, MAX_UPTIME_MS))
      // A frozen nsqd makes sure that the kills hit a batch in flight.
      const isFrozen = random.chance(0.3)
      if (isFrozen) nsqd.signal('SIGSTOP')
      const victims = random.chance(0.5) ? [relay, nsqd] : [nsqd, relay]
      for (const victim of victims) {
        await sleep(random.between(0, 50))
        await victim.end('SIGKILL')
        if (isFrozen && nsqd.isRunning) nsqd.signal('SIGCONT')
      }
      await Promise.all(victims.map((victim) => victim.restart()))
    }
  } finally {
    done.abort()
    await writers
  }
  await emptied(admin)
  assert.equal((await admin.query('SELECT FROM tsq_outbox_failed')).rowCount, 0)

  const { rows } = await admin.query<Numbered>('SELECT key, n FROM accounts')
  const messages = await readAll(nsqd, 'orders', 'all')
  const progress = new KeyProgress()
  for (const message of messages) {
    const body = message.json<Numbered & { isCommitted: boolean }>()
    assert.ok(body.isCommitted, `seed ${seed}: a row that was rolled back is stored`)
    progress.delivered(body)
    progress.finished(body)
  }
  assert.ifError(progress.failure)
  progress.assertComplete(new Map(rows.map(({ key, n }) => [key, n])))
  const committed = rows.reduce((sum, { n }) => sum + n, 0)
  assert.equal(messages.length, committed, `seed ${seed}: a row is stored twice`)
  return committed
}

/** Waits until a relay publishes, and returns it. */
async function publishing(relays: readonly DaemonProcess[]): Promise<DaemonProcess> {
  const counts = (): Promise<number[]> =>
    Promise.all(relays.map((relay) => metric(relay, 'outbox_published_total')))
  const before = await counts()
  let index = -1
  const hasPublished = async (): Promise<boolean> =>
    (index = (await counts()).findIndex((count, i) => count > before[i]!)) !== -1
  await until('a relay publishes', hasPublished, { timeoutMs: 60_000, everyMs: 50 })
  return relays[index]!
}

/** Transactions stay open for a random time, so rows commit out of the order of `seq`. */
async function write(url: string, random: Random, done: AbortSignal): Promise<void> {
  await using client = await connect(url)
  while (!done.aborted) {
    const key = random.between(1, KEYS)
    const count = random.between(1, 5)
    const isCommitted = random.chance(0.8)
    await client.query('BEGIN')
    // The row lock orders the writers of a key.
    const { rows } = await client.query<Numbered>(
      'UPDATE accounts SET n = n + $2 WHERE key = $1 RETURNING n',
      [key, count],
    )
    for (let n = rows[0]!.n - count + 1; n <= rows[0]!.n; n++)
      await outbox.publish(client, 'orders', { key, n, isCommitted }, { key: String(key) })
    await sleep(random.between(0, 200))
    await client.query(isCommitted ? 'COMMIT' : 'ROLLBACK')
  }
}
