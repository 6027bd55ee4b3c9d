// Backs up a busy nsqd with the real command, restores the backup and looks for every message that must be in it.

import assert from 'node:assert/strict'
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createWriteStream, mkdirSync, rmSync } from 'node:fs'
import { pipeline } from 'node:stream/promises'
import { promisify } from 'node:util'

import { Consumer, Producer } from '@tsq/client'
import { DaemonProcess, scriptOf, TempFolder, until } from '@tsq/testing'

export const TSQ = scriptOf('tsq')
const TOPICS = ['busy', 'idle'] as const
const PADDING = 'x'.repeat(200)
const BATCH = 20
/** One message in this many stays pending on the busy channel, so that its segments are compacted. */
const STRAGGLERS = 50
const WAIT = { timeoutMs: 120_000, everyMs: 20 }

export async function startNsqd(
  dataPath: string,
  ...flags: readonly string[]
): Promise<DaemonProcess> {
  mkdirSync(dataPath, { recursive: true })
  const addresses = ['--tcp-address=127.0.0.1:0', '--http-address=127.0.0.1:0']
  const nsqd = new DaemonProcess([
    process.execPath,
    TSQ,
    'nsqd',
    `--data-path=${dataPath}`,
    ...addresses,
    ...flags,
  ])
  await nsqd.listening()
  return nsqd
}

/** The topic `busy` is consumed during the backups and `idle` is not. Returns how many messages were verified. */
export async function backUpUnderLoad(rounds: number): Promise<number> {
  using folder = new TempFolder('backup')
  await using nsqd = await startNsqd(
    folder.at('live'),
    '--max-bytes-per-file=131072',
    '--sync-timeout=100ms',
  )
  await using producer = new Producer({ nsqd: nsqd.tcpAddress })
  await using consumer = new Consumer({
    nsqd: nsqd.tcpAddress,
    topic: 'busy',
    channel: 'c',
    maxInFlight: 200,
  })
  const finished = new Set<number>()
  consumer.run((message) => {
    const number = Number.parseInt(message.text(), 10)
    if (number % STRAGGLERS === 0) message.requeue(2_000, { backoff: false })
    else finished.add(number)
  })
  let acknowledged = 0
  const stop = new AbortController()
  const publishing = (async () => {
    while (!stop.signal.aborted) {
      const bodies = Array.from({ length: BATCH }, (_, i) => `${acknowledged + i} ${PADDING}`)
      await Promise.all(TOPICS.map((topic) => producer.publishMany(topic, bodies)))
      acknowledged += BATCH
    }
  })()

  const backups: { file: string; pending: Record<(typeof TOPICS)[number], number[]> }[] = []
  try {
    for (let round = 1; round <= rounds; round++) {
      await until(
        'there is a backlog',
        () => acknowledged >= round * 2_000 && finished.size > 0,
        WAIT,
      )
      const all = [...Array(acknowledged).keys()]
      const file = folder.at(`${round}.tsqbackup`)
      const child = spawn(process.execPath, [TSQ, 'backup', folder.at('live'), '-'], {
        stdio: ['ignore', 'pipe', 'ignore'],
      })
      const exited = once(child, 'exit')
      // The first byte follows the snapshot. What is unfinished now was unfinished then.
      await once(child.stdout, 'readable')
      backups.push({
        file,
        pending: { idle: all, busy: all.filter((number) => !finished.has(number)) },
      })
      await pipeline(child.stdout, createWriteStream(file))
      assert.deepEqual(await exited, [0, null])
    }
  } finally {
    stop.abort()
    await publishing
  }

  let verified = 0
  for (const { file, pending } of backups) {
    const dataPath = folder.at('restored')
    await promisify(execFile)(process.execPath, [TSQ, 'restore', file, dataPath])
    await findAll(dataPath, pending)
    rmSync(dataPath, { recursive: true })
    verified += pending.busy.length + pending.idle.length
  }
  return verified
}

async function findAll(
  dataPath: string,
  pending: Readonly<Record<string, readonly number[]>>,
): Promise<void> {
  await using nsqd = await startNsqd(dataPath)
  for (const [topic, numbers] of Object.entries(pending)) {
    const missing = new Set(numbers)
    await using consumer = new Consumer({
      nsqd: nsqd.tcpAddress,
      topic,
      channel: 'c',
      maxInFlight: 2_500,
    })
    consumer.run((message) => void missing.delete(Number.parseInt(message.text(), 10)))
    await until(`all of ${topic} is delivered`, () => missing.size === 0, WAIT)
  }
}
