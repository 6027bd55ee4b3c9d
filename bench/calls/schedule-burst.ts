// Times many schedules that are due at once: node bench/dist/calls/schedule-burst.js [--due=20000] [--others=0]
//
// A second client adds jobs to another queue, one at a time, to show how long the burst holds it up.

import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'

import { NsqdProcess } from '@tsq/testing'
import { Queue } from 'tsq'

import { bundled, ROOT } from '../bundle.ts'

const CALLERS = 256
const ZONES = ['Europe/Berlin', 'America/New_York', 'Asia/Tokyo', 'Asia/Kolkata', 'Africa/Lagos']
/** The time that each of the due schedules may take to store. */
const STORE_MS = 0.4
const PROBE_PAUSE_MS = 5

const { values } = parseArgs({
  options: { due: { type: 'string', default: '20000' }, others: { type: 'string', default: '0' } },
})
const [due, others] = [Number(values.due), Number(values.others)]

/** A daily pattern with seconds, so that the benchmark need not wait for a full minute. */
function patternOf(timeMs: number, timeZone: string): string {
  const clock = new Date(timeMs).toLocaleTimeString('en-GB', { timeZone })
  return `${clock.split(':').map(Number).toReversed().join(' ')} * * *`
}

async function store(queue: Queue, prefix: string, count: number, timeMs: number): Promise<void> {
  const timings = ZONES.map((zone) => ({ cron: patternOf(timeMs, zone), zone }))
  let next = 0
  const storeInTurn = async (): Promise<void> => {
    for (let user = next++; user < count; user = next++)
      await queue.schedule(`${prefix}:${user}`, { ...timings[user % ZONES.length], data: { user } })
  }
  await Promise.all(Array.from({ length: CALLERS }, storeInTurn))
}

const command = [process.execPath, bundled('nsqd', ROOT)]
await using nsqd = await NsqdProcess.start({ command, killsOnDispose: true })
await using digests = new Queue('digests', { connection: nsqd.httpAddress })
await using probes = new Queue('probes', { connection: nsqd.httpAddress })
await probes.add(0)
await store(digests, 'other', others, Date.now() - 3_600_000)
const dueMs = Math.ceil((Date.now() + due * STORE_MS) / 1_000 + 2) * 1_000
await store(digests, 'due', due, dueMs)
if (Date.now() > dueMs) throw new Error('the schedules were not stored before their due time')

let started = 0
let lastStartMs = 0
const start = (): void => {
  started += 1
  lastStartMs = Date.now()
}
digests.work(start, { concurrency: 100 })
await sleep(dueMs - Date.now() - 100)
let slowestMs = 0
// oxlint-disable-next-line no-unmodified-loop-condition -- the worker counts
while (started < due) {
  const beganMs = performance.now()
  await probes.add(0)
  slowestMs = Math.max(slowestMs, performance.now() - beganMs)
  await sleep(PROBE_PAUSE_MS)
}
process.stdout.write(
  `${due} of ${due + others} schedules: the last job started after ${lastStartMs - dueMs} ms, and the slowest other add took ${slowestMs.toFixed(0)} ms\n`,
)
