// Looks up finished jobs by id: node --expose-gc bench/dist/jobs/records.js [count...]
//
// The broker is embedded and stores on disk, so a lookup includes its reads, but no network.

import assert from 'node:assert/strict'

import { Random, TempFolder } from '@tsq/testing'
import { openBroker, Queue } from 'tsq'

import { median } from '../metrics.ts'
import { BULK, CONCURRENCY, QUEUE } from './system.ts'

const LOOKUPS = 1_000
const DATA = { text: 'x'.repeat(90) }
// A restart then reads no ids for deduplication, so only the records know the jobs.
const OPTIONS = { keepFinished: '7d', settings: { dedupe_for: '1s' } }

/** Returns the ids. The queue generates them, since it then adds a bulk with a single publish. */
async function fill(dataPath: string, count: number): Promise<string[]> {
  await using connection = await openBroker({ dataPath })
  await using queue = new Queue(QUEUE, { connection, ...OPTIONS })
  const ids: string[] = []
  for (let from = 0; from < count; from += BULK) {
    const length = Math.min(BULK, count - from)
    const added = await queue.addBulk(Array.from({ length }, () => ({ data: DATA })))
    for (const { id } of added) ids.push(id)
  }
  let left = count
  await new Promise<void>((resolve) => {
    queue.work(() => void (--left === 0 && resolve()), { concurrency: CONCURRENCY })
  })
  return ids
}

function usedBytes(): number {
  // The second collection waits for the buffers that the first has freed.
  for (let i = 0; i < 2; i++) globalThis.gc!()
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  return heapUsed + arrayBuffers
}

async function measure(count: number): Promise<string> {
  using folder = new TempFolder('records')
  const ids = await fill(folder.path, count)
  await using connection = await openBroker({ dataPath: folder.path })
  await using queue = new Queue(QUEUE, { connection, ...OPTIONS })
  assert.equal((await queue.counts()).finished, count)
  const random = new Random(1)
  const lookUp = async (): Promise<number> => {
    const startMs = performance.now()
    const job = await queue.find(random.pick(ids))
    assert.equal(job?.outcome, 'completed')
    return performance.now() - startMs
  }
  const before = usedBytes()
  const firstMs = await lookUp()
  const bytes = (usedBytes() - before) / count
  const times: number[] = []
  for (let i = 0; i < LOOKUPS; i++) times.push(await lookUp())
  return `| ${count.toLocaleString('en-US')} | ${median(times)!.toFixed(2)} ms | ${firstMs.toFixed(0)} ms | ${bytes.toFixed(0)} bytes |\n`
}

const counts = process.argv.length > 2 ? process.argv.slice(2).map(Number) : [100_000, 1_000_000]
assert.ok(globalThis.gc, 'run node with --expose-gc')
assert.ok(
  counts.every((count) => Number.isInteger(count) && count > 0),
  'a count must be a positive integer',
)
process.stdout.write('| Records | Lookup | First lookup after a restart | Memory per record |\n')
process.stdout.write('| ---: | ---: | ---: | ---: |\n')
for (const count of counts) process.stdout.write(await measure(count))
