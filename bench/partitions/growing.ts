// A single node joins a cluster. Its delayed jobs move into a shard, while jobs are added to that queue and to another.

import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'

import {
  findFreePort,
  NatsCluster,
  NsqdProcess,
  parseNumber,
  peakResidentBytes,
  TempFolder,
  until,
} from '@tsq/testing'
import { Queue } from 'tsq'

import { nsqdCommand } from '../bundle.ts'

const USAGE = 'usage: growing.js <nats-server> [--jobs=250000,1000000] [--logs=<folder>]'
const TOPIC = 'reminders'
const DATA = { text: 'x'.repeat(90) }
const DELAY = '30d'
const BULK = 1_000
const CALL_PAUSE_MS = 50
/** The calls go on for this long, to notice work that the switch has put off. */
const AFTERWARDS_MS = 3_000
const WAIT = { timeoutMs: 600_000, everyMs: 100 }

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    jobs: { type: 'string', default: '250000,1000000' },
    logs: { type: 'string' },
  },
})
const [natsServer] = positionals
if (natsServer === undefined) {
  console.error(USAGE)
  process.exit(2)
}
const command = nsqdCommand()

/** Returns the id of one job in each bulk. */
async function fill(dataPath: string, jobs: number): Promise<string[]> {
  await using nsqd = await NsqdProcess.start({ command, dataPath, flags: ['--ack-after=write'] })
  await using queue = new Queue(TOPIC, { connection: nsqd.httpAddress })
  const ids: string[] = []
  for (let from = 0; from < jobs; from += BULK) {
    const length = Math.min(BULK, jobs - from)
    const [first] = await queue.addBulk(
      Array.from({ length }, () => ({ data: DATA, delay: DELAY })),
    )
    ids.push(first!.id)
  }
  return ids
}

async function repeat(call: (count: number) => Promise<unknown>, signal: AbortSignal) {
  const result = { count: 0, failures: 0, longestMs: 0 }
  for (; !signal.aborted; await sleep(CALL_PAUSE_MS)) {
    const startMs = performance.now()
    await call(result.count++).catch(({ message }: Error) => {
      result.failures += 1
      console.error(message)
    })
    result.longestMs = Math.max(result.longestMs, performance.now() - startMs)
  }
  return result
}

/** Returns when the topic had its leader. */
async function untilMoved(node: NsqdProcess): Promise<number> {
  const isLed = async (): Promise<boolean> =>
    typeof (await node.topic(TOPIC))?.partitions?.[0]?.leader === 'string'
  await until('the topic has moved', isLed, WAIT)
  return performance.now()
}

async function measure(jobs: number): Promise<string[]> {
  using folder = new TempFolder('growing')
  const ids = await fill(folder.at('1'), jobs)
  await using nats = await NatsCluster.start(natsServer!)
  const seed = `127.0.0.1:${await findFreePort()}`
  const start = (id: number): Promise<NsqdProcess> =>
    NsqdProcess.start({
      command,
      name: `nsqd-${id}`,
      dataPath: folder.at(String(id)),
      logFolder: values.logs,
      killsOnDispose: true,
      flags: [
        `--node-id=${id}`,
        `--replicate-to=${nats.urls.join()}`,
        `--replicate-monitor=${nats.monitors.join()}`,
        '--replicate-standby',
        `--gossip-address=${id === 2 ? seed : '127.0.0.1:0'}`,
        `--gossip-join=${seed}`,
      ],
    })
  await using second = await start(2)
  await using third = await start(3)
  const restartMs = performance.now()
  await using first = await start(1)

  const connection = [first, second, third].map(({ httpAddress }) => httpAddress)
  await using queue = new Queue(TOPIC, { connection }).on('warning', () => {})
  await using other = new Queue('other', { connection })
  const stop = new AbortController()
  const calling = Promise.all([
    repeat((i) => queue.add(DATA, { id: `new-${i}`, delay: DELAY }), stop.signal),
    repeat(
      async (i) => assert.equal((await queue.find(ids[i % ids.length]!))?.state, 'delayed'),
      stop.signal,
    ),
    repeat(() => other.add(DATA), stop.signal),
  ])
  const movedMs = await untilMoved(second).finally(
    () => void setTimeout(() => stop.abort(), AFTERWARDS_MS),
  )
  const calls = await calling
  const failures = calls.reduce((sum, one) => sum + one.failures, 0)
  if (failures === 0) assert.equal((await queue.counts()).delayed, jobs + calls[0].count)
  else process.exitCode = 1
  return [
    jobs.toLocaleString('en-US'),
    ...[movedMs - restartMs, ...calls.map(({ longestMs }) => longestMs)].map(
      (ms) => `${(ms / 1_000).toFixed(1)} s`,
    ),
    String(failures),
    `${Math.round(peakResidentBytes(first.pid)! / 2 ** 20)} MiB`,
  ]
}

const printRow = (cells: readonly string[]): void => console.log(`| ${cells.join(' | ')} |`)
const heads = [
  'Jobs',
  'Joining and moving',
  'Longest add',
  'Longest find',
  'Longest add elsewhere',
  'Failed calls',
  'Peak memory',
]
printRow(heads)
printRow(heads.map(() => '---:'))
for (const jobs of values.jobs.split(',')) printRow(await measure(parseNumber(jobs)))
