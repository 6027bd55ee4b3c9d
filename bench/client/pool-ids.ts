// Measures what the ids of a ProducerPool cost:
//
//   node bench/dist/client/pool-ids.js [--only <pattern of names>] [--against <built checkout>] [--rounds 5]

import path from 'node:path'
import { pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'

import { ProducerPool, type PublishOptions } from '@tsq/client'
import { NsqdProcess, TempFolder } from '@tsq/testing'
import type { ReplicatedCluster } from '@tsq/testing/cluster'

import { bundled, nsqdCommand, ROOT } from '../bundle.ts'
import { startCluster } from '../guard/partitioned.ts'
import { median } from '../metrics.ts'
import { layOut } from '../report.ts'

const BODY_BYTES = 200
const BODY_START = '{"id":"'
const ID_DIGITS = 10
/** How long a run lasts, and the warm-up before the first. A cluster needs longer, because it syncs every write. */
const LOCAL_MS = { run: 200, warmUp: 1_000 }
const CLUSTER_MS = { run: 400, warmUp: 1_000 }

interface Load {
  readonly name: string
  readonly callers: number
  /** The messages in each call. */
  readonly size: number
  readonly settings?: {
    readonly partitions?: number
    readonly dedupe_by?: string
    readonly order_by?: string
  }
  readonly optionsOf?: (caller: number) => PublishOptions
}

/** The program and the server that a column measures. */
interface Side {
  readonly name: string
  readonly checkout: string
  readonly Pool: typeof ProducerPool
  readonly options: { readonly retryUnknown?: boolean }
}

const KINDS: readonly Omit<Load, 'callers' | 'size'>[] = [
  { name: 'Plain' },
  { name: 'A header', optionsOf: () => ({ headers: { tenant: 'x' } }) },
  { name: 'A key', optionsOf: (caller) => ({ key: `customer-${caller}` }) },
  { name: 'A delay', optionsOf: () => ({ delayMs: 60_000 }) },
  { name: 'dedupe_by=id', settings: { dedupe_by: 'id' } },
  { name: 'dedupe_by=json:/id', settings: { dedupe_by: 'json:/id' } },
  { name: 'Partitions', settings: { partitions: 3 } },
  {
    name: 'Partitions by key',
    settings: { partitions: 3, order_by: 'key' },
    optionsOf: (caller) => ({ key: `customer-${caller}` }),
  },
]
const LOADS: readonly Load[] = [
  { name: 'Plain, 1 caller', callers: 1, size: 1 },
  ...KINDS.flatMap((kind) => [
    { ...kind, name: `${kind.name}, 64 callers`, callers: 64, size: 1 },
    { ...kind, name: `${kind.name}, batches`, callers: 2, size: 200 },
  ]),
]

const { values: flags } = parseArgs({
  options: {
    only: { type: 'string', default: '' },
    against: { type: 'string' },
    rounds: { type: 'string', default: '5' },
  },
})
const sides: Side[] = [
  { name: 'with ids', checkout: ROOT, Pool: ProducerPool, options: {} },
  { name: 'without ids', checkout: ROOT, Pool: ProducerPool, options: { retryUnknown: false } },
]
if (flags.against !== undefined) {
  const client = pathToFileURL(path.resolve(flags.against, 'packages/client/dist/src/index.js'))
  const other = (await import(client.href)) as { ProducerPool: typeof ProducerPool }
  sides.push({ name: 'other', checkout: flags.against, Pool: other.ProducerPool, options: {} })
}

/** The loads with partitions share one cluster for each checkout, because it takes seconds to start. */
const clusters = new Map<string, ReplicatedCluster>()
const cleanUps: (() => unknown)[] = []
let topics = 0

async function clusterOf(checkout: string): Promise<ReplicatedCluster> {
  let cluster = clusters.get(checkout)
  if (cluster === undefined) {
    const folder = new TempFolder('pool-ids')
    cleanUps.push(() => folder[Symbol.dispose]())
    const started = await startCluster(bundled('nsqd', checkout), folder.path)
    cleanUps.push(() => started[Symbol.asyncDispose]())
    clusters.set(checkout, (cluster = started))
  }
  return cluster
}

/** Creates a topic for the load, and returns where it is. */
async function prepare({ settings }: Load, checkout: string, topic: string): Promise<string[]> {
  if (settings?.partitions === undefined) {
    const nsqd = await NsqdProcess.start({
      command: nsqdCommand(checkout),
      flags: ['--ack-after=write'],
      killsOnDispose: true,
    })
    cleanUps.push(() => nsqd[Symbol.asyncDispose]())
    await nsqd.createTopic(topic)
    if (settings !== undefined) await nsqd.configureTopic(topic, settings)
    return [nsqd.tcpAddress]
  }
  const cluster = await clusterOf(checkout)
  await cluster.createPartitioned(topic, settings, [])
  await cluster.until('each node leads one partition', async () => {
    return new Set(await cluster.leaders(topic)).size === settings.partitions
  })
  return cluster.addresses
}

/** Gives a body the next id, in place. Each body counts by itself, after a prefix of its own. */
function renumber(body: Buffer): void {
  let at = BODY_START.length + ID_DIGITS - 1
  while (body[at] === 0x39) body[at--] = 0x30
  body[at]! += 1
}

/** Returns a function that publishes for a time, and returns the messages per second. */
function runnerOf(pool: ProducerPool, topic: string, load: Load): (ms: number) => Promise<number> {
  const { callers, size, settings, optionsOf } = load
  const calls = Array.from({ length: callers }, (_, caller) => {
    const options = optionsOf?.(caller)
    const bodies = Array.from({ length: size }, (__, i) => {
      const start = `${BODY_START}${'0'.repeat(ID_DIGITS)}-${caller}-${i}","text":"`
      return Buffer.from(`${start.padEnd(BODY_BYTES - 2, 'x')}"}`)
    })
    return (): Promise<unknown> => {
      if (settings?.dedupe_by !== undefined) bodies.forEach(renumber)
      if (size === 1) return pool.publish(topic, bodies[0]!, options)
      return pool.publishMany(topic, bodies, options)
    }
  })
  return async (ms) => {
    const startMs = performance.now()
    let count = 0
    const callInTurn = async (call: () => Promise<unknown>): Promise<void> => {
      for (; performance.now() - startMs < ms; count += size) await call()
    }
    await Promise.all(calls.map(callInTurn))
    return (count * 1_000) / (performance.now() - startMs)
  }
}

/** Returns each side's median over alternating runs, after a warm-up. */
async function measure(load: Load): Promise<number[]> {
  const runners = await Promise.all(
    sides.map(async ({ checkout, Pool, options }) => {
      const topic = `events-${++topics}`
      const pool = new Pool({ nsqd: await prepare(load, checkout, topic), ...options })
      cleanUps.push(() => pool.close())
      return runnerOf(pool, topic, load)
    }),
  )
  const ms = load.settings?.partitions === undefined ? LOCAL_MS : CLUSTER_MS
  for (const run of runners) await run(ms.warmUp)
  const rates = runners.map((): number[] => [])
  for (let round = 0; round < Number(flags.rounds); round++)
    for (const [i, run] of runners.entries()) rates[i]!.push(await run(ms.run))
  return rates.map((all) => median(all)!)
}

async function cleanUpTo(length: number): Promise<void> {
  for (const cleanUp of cleanUps.splice(length).toReversed()) await cleanUp()
}

const rows = [['messages/s', ...sides.map(({ name }) => name)]]
try {
  for (const load of LOADS.filter(({ name }) => new RegExp(flags.only).test(name))) {
    if (load.settings?.partitions !== undefined)
      for (const { checkout } of sides) await clusterOf(checkout)
    const kept = cleanUps.length
    const rates = await measure(load)
    await cleanUpTo(kept)
    rows.push([load.name, ...rates.map((rate) => Math.round(rate).toLocaleString('en-US'))])
  }
} finally {
  process.stdout.write(`${layOut(rows, true)}\n`)
  await cleanUpTo(0)
}
