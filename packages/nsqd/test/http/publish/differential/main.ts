// Sends the same streams to a server with the fast path and to one without, and compares responses and stored messages.
// For a long run: node packages/nsqd/dist/test/http/publish/differential/main.js

import assert from 'node:assert/strict'

import { Random, runInParts } from '@tsq/testing'

import { assertSameResponses } from './responses.ts'
import { listedStreams, randomStream } from './streams.ts'
import { type Arrival, Subject } from './subject.ts'

const STREAMS_PER_SEED = 500

/** Returns the number of streams compared. */
export async function compareStreams(seed: number, count = STREAMS_PER_SEED): Promise<number> {
  const random = new Random(seed)
  const hasAuth = seed % 2 === 0
  await using fast = await Subject.start(true, hasAuth)
  await using standard = await Subject.start(false, hasAuth)
  for (let i = 0; i < count; i++) {
    const arrivals = randomStream(random).map((bytes): Arrival => [bytes, random.below(3)])
    await compare(fast, standard, arrivals, random.chance(0.2), `seed ${seed}, stream ${i}`)
  }
  assert.ok(fast.fastCount > count / 2, `only ${fast.fastCount} requests took the fast path`)
  return count
}

/** Compares the streams that a short random run may miss. */
export async function compareListedStreams(): Promise<void> {
  await using fast = await Subject.start(true, false)
  await using standard = await Subject.start(false, false)
  for (const bytes of listedStreams()) await compare(fast, standard, [[bytes, 0]], false, 'listed')
}

async function compare(
  fast: Subject,
  standard: Subject,
  arrivals: readonly Arrival[],
  readsSlowly: boolean,
  name: string,
): Promise<void> {
  try {
    const [actual, expected] = await Promise.all([
      fast.exchange(arrivals, readsSlowly),
      standard.exchange(arrivals, readsSlowly),
    ])
    const input = arrivals.map(([bytes]) => bytes)
    await assertSameResponses(actual, expected, input)
    assert.deepEqual(fast.takeStored(), standard.takeStored())
    assert.equal(fast.memory.heldBytes, 0)
  } catch (error) {
    const sent = JSON.stringify(arrivals.map(([bytes, turns]) => [bytes.toString('latin1'), turns]))
    throw new Error(`${name}: ${sent}`, { cause: error })
  }
}

if (process.argv[1] === import.meta.filename) {
  // Refused requests would spend much of the time on stack traces.
  Error.stackTraceLimit = 0
  await runInParts({ name: 'http-differential', unit: 'streams', goal: 1_000_000 }, compareStreams)
}
