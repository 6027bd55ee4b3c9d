// Compares a queue's schedules with BullMQ's job schedulers: node bench/dist/calls/schedules.js --help

import { execFileSync } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'

import { commandMissing, NsqdProcess } from '@tsq/testing'
import { Queue } from 'tsq'

import { bundled, ROOT } from '../bundle.ts'
import { startRedis } from '../jobs/bullmq.ts'
import { loadPeer } from '../jobs/peers.ts'
import { layOut } from '../report.ts'

const HELP = `Usage: node bench/dist/calls/schedules.js [--count=10000] [--only=tsq|bullmq]

64 callers store --count daily schedules in five time zones. The server is then killed, and timed until it has them all again.
Both sync each change. Needs redis-server; the first run installs BullMQ into interop/.cache. The table goes to stdout, in Markdown.
`
const CALLERS = 64
const ZONES = ['Europe/Berlin', 'America/New_York', 'Asia/Tokyo', 'Asia/Kolkata', 'Africa/Lagos']

const { values } = parseArgs({
  options: {
    count: { type: 'string', default: '10000' },
    only: { type: 'string' },
    help: { type: 'boolean', short: 'h', default: false },
  },
})
const count = Number(values.count)

interface System extends AsyncDisposable {
  readonly label: string
  pid(): number
  set(id: string, cron: string, zone: string, data: object): Promise<unknown>
  /** Kills the server and starts it again. Resolves to the number of schedules. */
  restart(): Promise<number>
}

interface BullMq {
  readonly Queue: new (
    name: string,
    options: object,
  ) => {
    upsertJobScheduler(id: string, repeat: object, template: object): Promise<unknown>
    getJobSchedulersCount(): Promise<number>
    close(): Promise<void>
  }
}

async function startTsq(): Promise<System> {
  const command = [process.execPath, bundled('nsqd', ROOT)]
  const nsqd = await NsqdProcess.start({ command, killsOnDispose: true })
  const open = (): Queue => new Queue('jobs', { connection: nsqd.httpAddress })
  let queue = open()
  await queue.ready()
  return {
    label: 'tsq',
    pid: () => nsqd.pid,
    set: (id, cron, zone, data) => queue.schedule(id, { cron, zone, data }),
    async restart() {
      await queue.close()
      await nsqd.end('SIGKILL')
      await nsqd.restart()
      queue = open()
      return (await queue.listSchedules({ limit: 1 })).total
    },
    async [Symbol.asyncDispose]() {
      await queue.close()
      await nsqd[Symbol.asyncDispose]()
    },
  }
}

async function startBullMq(): Promise<System> {
  const { exports, version } = loadPeer('bullmq')
  const redis = await startRedis('always')
  const open = () => new (exports as BullMq).Queue('jobs', { connection: redis.connection })
  let queue = open()
  return {
    label: `BullMQ ${version}`,
    pid: () => redis.pid(),
    set: (id, pattern, tz, data) => queue.upsertJobScheduler(id, { pattern, tz }, { data }),
    async restart() {
      await queue.close()
      await redis.restart()
      queue = open()
      return queue.getJobSchedulersCount()
    },
    async [Symbol.asyncDispose]() {
      await queue.close()
      await redis[Symbol.asyncDispose]()
    },
  }
}

function residentMiB(system: System): string {
  const kiB = Number(execFileSync('ps', ['-o', 'rss=', '-p', String(system.pid())]).toString())
  return (kiB / 1_024).toFixed(0)
}

async function secondsOf(work: () => Promise<unknown>): Promise<string> {
  const startMs = performance.now()
  await work()
  return ((performance.now() - startMs) / 1_000).toFixed(2)
}

async function measure(start: () => Promise<System>): Promise<string[]> {
  await using system = await start()
  const empty = residentMiB(system)
  let next = 0
  const setInTurn = async (): Promise<void> => {
    while (next < count) {
      const user = next++
      const cron = `${user % 60} ${user % 23} * * *`
      await system.set(`digest-${user}`, cron, ZONES[user % 7] ?? ZONES[0]!, { user })
    }
  }
  const storing = await secondsOf(() => Promise.all(Array.from({ length: CALLERS }, setInTurn)))
  await sleep(1_000)
  const full = residentMiB(system)
  const restarting = await secondsOf(async () => {
    const found = await system.restart()
    if (found !== count) throw new Error(`${system.label} has ${found} of ${count} schedules`)
  })
  return [system.label, storing, restarting, empty, full, residentMiB(system)]
}

async function compare(): Promise<string> {
  const title = `${count.toLocaleString('en-US')} schedules`
  const rows = [[title, 'store, s', 'restart, s', 'empty, MiB', 'full, MiB', 'restarted, MiB']]
  if (values.only !== 'bullmq') rows.push(await measure(startTsq))
  if (values.only !== 'tsq') rows.push(await measure(startBullMq))
  return `${layOut(rows, true)}\n`
}

function problem(): string | false {
  if (!Number.isInteger(count) || count < 1) return '--count must be a positive integer'
  if (!['tsq', 'bullmq', undefined].includes(values.only)) return '--only must be tsq or bullmq'
  return commandMissing('redis-server', 'apt-get install redis-server')
}

const refusal = problem()
if (values.help) process.stdout.write(HELP)
else if (refusal === false) process.stdout.write(await compare())
else {
  process.stderr.write(`${refusal}\n`)
  process.exitCode = 2
}
