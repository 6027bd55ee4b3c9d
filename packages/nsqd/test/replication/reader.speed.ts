// Measures how fast a stream is restored to disk, and how long that blocks the event loop.
// Run: node packages/nsqd/dist/test/replication/reader.speed.js [MB]

import { monitorEventLoopDelay } from 'node:perf_hooks'

import {
  batchOf,
  ENTRY,
  type MadeEntry,
  MemoryStreams,
  recordBytes,
  stateOf,
  StreamReader,
} from '@tsq/cluster/testing'
import { parseNumber, TempFolder } from '@tsq/testing'

import { NodeFiles } from '../../src/system/node-files.ts'
import { SystemClock } from '../../src/system/system-clock.ts'

const MB = 1e6
const STREAM_NAME = '1_aaaaaaaa'

interface Workload {
  readonly name: string
  readonly topics: number
  /** Batches in a record; messages in a batch; bytes in a message. */
  readonly batches: number
  readonly messages: number
  readonly bytes: number
  /** Whether every other batch is a copy of an old message. */
  readonly hasCopies?: boolean
}

const WORKLOADS: readonly Workload[] = [
  { name: 'MPUB of 200', topics: 1, batches: 4, messages: 200, bytes: 200 },
  { name: 'single messages of 200 bytes', topics: 1, batches: 100, messages: 1, bytes: 200 },
  { name: '1,000 topics', topics: 1_000, batches: 100, messages: 10, bytes: 200 },
  { name: 'messages of 100 kB', topics: 10, batches: 8, messages: 1, bytes: 100_000 },
  { name: 'beside copies', topics: 1, batches: 4, messages: 200, bytes: 200, hasCopies: true },
]

async function streamNameOf(workload: Workload, bytes: number): Promise<MemoryStreams> {
  const { topics, batches, messages, hasCopies } = workload
  const replicaStreams = new MemoryStreams()
  await replicaStreams.create(STREAM_NAME, 1, 'key')
  const stream = replicaStreams.byName.get(STREAM_NAME)!
  const bodies = Array.from({ length: messages }, () => Buffer.alloc(workload.bytes, 'x'))
  const ends = new Float64Array(topics + 1).fill(1)
  const add = (entries: readonly MadeEntry[]): number => {
    const record = recordBytes(entries)
    stream.records.set(++stream.last, record)
    return record.length
  }
  for (let topic = 1; topic <= topics; topic++) {
    add([{ kind: ENTRY.topic, topic, body: stateOf(`t${topic}`, topic) }])
  }
  let topic = 0
  for (let written = 0; written < bytes;) {
    const entries: MadeEntry[] = []
    for (let i = 0; i < batches; i++) {
      topic = (topic % topics) + 1
      const isCopy = hasCopies === true && i % 2 === 1
      const first = isCopy ? ends[topic]! - messages : ends[topic]! + (hasCopies ? 1e9 : 0)
      if (!isCopy) ends[topic]! += messages
      entries.push({ kind: ENTRY.batch, topic, body: batchOf(first, bodies) })
    }
    written += add(entries)
  }
  return replicaStreams
}

async function measure(workload: Workload, bytes: number): Promise<void> {
  using folder = new TempFolder('reading')
  const replicaStreams = await streamNameOf(workload, bytes)
  const context = { replicaStreams, files: new NodeFiles(), clock: new SystemClock() }
  const watcher = { read: () => undefined, clear: () => undefined }
  const reader = new StreamReader(STREAM_NAME, context, watcher, new AbortController().signal)
  const delay = monitorEventLoopDelay({ resolution: 1 })
  delay.enable()
  const startMs = performance.now()
  const cpu = process.cpuUsage()
  await reader.readInto(
    folder.at('adopted', STREAM_NAME),
    replicaStreams.byName.get(STREAM_NAME)!.last + 1,
  )
  const seconds = (performance.now() - startMs) / 1_000
  const { user, system } = process.cpuUsage(cpu)
  delay.disable()
  console.log(
    `${workload.name.padEnd(30)} ${(reader.bytes / MB / seconds).toFixed(0).padStart(5)} MB/s`,
    `${((user + system) / 1e3 / (reader.bytes / MB)).toFixed(1)} ms CPU a MB`,
    `held up: p99 ${(delay.percentile(99) / 1e6).toFixed(1)} ms, max ${(delay.max / 1e6).toFixed(1)} ms`,
  )
}

const megabytes = parseNumber(process.argv[2] ?? 300)
const only = process.argv[3] ?? ''
for (const workload of WORKLOADS)
  if (workload.name.includes(only)) await measure(workload, megabytes * MB)
