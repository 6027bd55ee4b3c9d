// Fuzzes every parser of external input, in this process and without sockets. For a long run:
// node packages/nsqd/dist/test/fuzz/fuzz.js

import assert from 'node:assert/strict'

import { Random, runInParts } from '@tsq/testing'

import { fuzzInflating, fuzzReaders } from './readers.ts'
import { fuzzSessions } from './sessions.ts'

const MAX_GROWTH_BYTES = 512 * 1024 * 1024

const before = process.memoryUsage.rss()

/** Returns the number of frames tested. */
export async function fuzz(seed: number): Promise<number> {
  const random = new Random(seed)
  try {
    const frames = fuzzSessions(random) + fuzzReaders(random) + (await fuzzInflating(random))
    const grown = process.memoryUsage.rss() - before
    assert.ok(grown < MAX_GROWTH_BYTES, `the process grew by ${grown} bytes`)
    return frames
  } catch (error) {
    throw new Error(`seed ${seed}: ${(error as Error).message}`, { cause: error })
  }
}

if (process.argv[1] === import.meta.filename) {
  await runInParts({ name: 'fuzz', unit: 'frames', goal: 10_000_000 }, fuzz)
}
