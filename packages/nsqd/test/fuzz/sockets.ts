// Feeds an nsqd broken commands:  node packages/nsqd/dist/test/fuzz/sockets.js [seconds] [seed]
//
// Every connection sends valid and invalid commands in random pieces, with bytes changed, removed and duplicated, and then
// half-closes. nsqd must close the connection too, keep serving other clients, and not grow in memory.

import assert from 'node:assert/strict'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'

import { Nsqd } from '../../src/nsqd.ts'
import { brokenCommands, Client, parseNumber, Random, SEED, SMALL_LIMITS } from '@tsq/testing'

const MIB = 1024 * 1024
const MAX_GROWTH_BYTES = 256 * MIB
const CONCURRENCY = 16
const END_MS = 5_000

/** What a run did. */
export interface FuzzResult {
  readonly connections: number
  readonly bytes: number
  readonly grownBytes: number
}

/** @throws {AssertionError} with the seed and the connection's number. */
export async function fuzzSockets(
  seed: number,
  { durationMs = Infinity, maxConnections = Infinity },
): Promise<FuzzResult> {
  const dataPath = await mkdtemp(path.join(tmpdir(), 'tsq-fuzz-'))
  const nsqd = await Nsqd.start({
    ackAfter: 'write',
    tcpAddress: '127.0.0.1:0',
    httpAddress: '',
    dataPath,
    ...SMALL_LIMITS,
    tailBytes: 4 * MIB,
    tailBytesPerTopic: MIB,
    memQueueSize: 100,
  })
  try {
    const endMs = performance.now() + durationMs
    const before = process.memoryUsage().rss
    let connections = 0
    let bytes = 0
    const work = async (): Promise<void> => {
      while (performance.now() < endMs && connections < maxConnections) {
        connections += 1
        bytes += await fuzzConnection(nsqd.tcpAddress, seed, connections)
      }
    }
    await Promise.all(Array.from({ length: CONCURRENCY }, work))
    const grownBytes = process.memoryUsage().rss - before
    assert.ok(grownBytes < MAX_GROWTH_BYTES, `seed ${seed}: the process grew by ${grownBytes}`)
    await checkAlive(nsqd.tcpAddress)
    return { connections, bytes, grownBytes }
  } finally {
    await nsqd.close()
    await rm(dataPath, { recursive: true, force: true })
  }
}

/** Returns how many bytes were sent. */
async function fuzzConnection(address: string, seed: number, number: number): Promise<number> {
  const random = new Random(Math.imul(seed, 0x9e3779b1) ^ Math.imul(number, 0x85ebca6b))
  const client = await Client.open(address, random.chance(0.98) ? undefined : random.bytes(4))
  const stream = brokenCommands(random)
  for (let at = 0; at < stream.length && !client.isEnded;) {
    const end = at + 1 + random.below(random.chance(0.5) ? stream.length : 40)
    client.send(stream.subarray(at, end))
    if (random.chance(0.3)) await new Promise((resolve) => setImmediate(resolve))
    at = end
  }
  if (random.chance(0.2)) client.close()
  else client.shut()
  try {
    await client.ended(END_MS)
  } catch (cause) {
    throw new Error(`seed ${seed}: connection ${number} was not closed`, { cause })
  }
  for (const { type, text } of client.frames) {
    const isInternal = type === 'error' && text.includes('internal error')
    assert.ok(!isInternal, `seed ${seed}: connection ${number} caused an internal error`)
  }
  return stream.length
}

async function checkAlive(address: string): Promise<void> {
  const client = await Client.open(address)
  client.command('PUB alive', 'x')
  assert.equal((await client.next()).text, 'OK')
  client.close()
}

if (process.argv[1] === import.meta.filename) {
  const seconds = parseNumber(process.argv[2] ?? 60)
  const seed = parseNumber(process.argv[3] ?? SEED)
  console.log(`seed ${seed}`)
  console.log(await fuzzSockets(seed, { durationMs: seconds * 1000 }))
}
