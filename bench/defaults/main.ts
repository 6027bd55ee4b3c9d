// Clients with default options against tsq, NSQ and a bare Node server, in alternating runs: node bench/dist/defaults/main.js --help

import { readFileSync } from 'node:fs'
import path from 'node:path'
import { parseArgs } from 'node:util'

import { findFreePort, NatsCluster, TempFolder } from '@tsq/testing'

import { bundled } from '../bundle.ts'
import { Server } from '../brokers/server.ts'
import { median } from '../metrics.ts'
import { buildTools, built, flagsOf, IN_MEMORY, ROOT } from './programs.ts'
import { type Target, type Tools, type Work, WORKS } from './workloads.ts'

/** Linux reports CPU time in ticks of 10 ms. */
const MICROS_PER_TICK = 10_000
const HELP = `Usage: node bench/dist/defaults/main.js [options]

Prints a Markdown table of messages per second, as medians with half the range, and of the server's user CPU time per message.
Needs Linux, Go and wrk. It builds NSQ and nats-server as the interop tests do, and takes about 8 minutes.

  --repeats <n>        runs of each server and workload (default 5)
  --seconds <n>        length of a run (default 3)
  --warm-up <n>        seconds of load before each run; 0 measures a fresh process (default 1)
  --only <a,b>         of ${WORKS.map(({ id }) => id).join(', ')}
  --baseline <folder>  another built checkout of tsq to compare with
  --node-flag=<flag>   also run tsq with this flag of Node or V8; may be repeated
`

const { values: given } = parseArgs({
  options: {
    repeats: { type: 'string', default: '5' },
    seconds: { type: 'string', default: '3' },
    'warm-up': { type: 'string', default: '1' },
    'node-flag': { type: 'string', multiple: true, default: [] },
    only: { type: 'string' },
    baseline: { type: 'string' },
    help: { type: 'boolean', short: 'h', default: false },
  },
})

interface Contender {
  readonly name: string
  can(work: Work): boolean
  command(target: Target): readonly string[]
}

interface Sample {
  readonly perSecond: number
  readonly userMicros: number
}

function portOf(address: string): string {
  return address.split(':')[1]!
}

function tsq(name: string, checkout: string, ...nodeFlags: string[]): Contender {
  const program = bundled('nsqd', checkout)
  return {
    name,
    can: () => true,
    // NSQ does not sync before it acknowledges, so this is the level to compare with.
    command: (to) => [process.execPath, ...nodeFlags, program, ...flagsOf(to), '--ack-after=write'],
  }
}

function contenders(nsqd: string): Contender[] {
  const bare = path.join(import.meta.dirname, 'bare-server.js')
  return [
    tsq('tsq', ROOT),
    ...given['node-flag'].map((flag) => tsq(`tsq ${flag}`, ROOT, flag)),
    ...(given.baseline === undefined ? [] : [tsq('Baseline', given.baseline)]),
    {
      name: 'NSQ, in memory',
      can: ({ isReplicated }) => !isReplicated,
      command: (to) => [nsqd, ...flagsOf(to), IN_MEMORY],
    },
    {
      name: 'Bare Node server',
      can: ({ isReplicated, needsBroker }) => !isReplicated && !needsBroker,
      command: ({ tcp, http, folder }) => [
        process.execPath,
        bare,
        portOf(tcp),
        portOf(http),
        folder,
      ],
    },
  ]
}

function userMicrosOf(pid: number): number {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]!.split(' ')
  return Number(fields[11]) * MICROS_PER_TICK
}

async function measure(contender: Contender, work: Work, tools: Tools): Promise<Sample> {
  await using nats = work.isReplicated ? await NatsCluster.start(built('nats-server')) : undefined
  using folder = new TempFolder('defaults')
  const [port, httpPort] = [await findFreePort(), await findFreePort()]
  const target = { tcp: `127.0.0.1:${port}`, http: `127.0.0.1:${httpPort}`, folder: folder.path }
  const replication =
    nats === undefined
      ? []
      : [`--replicate-to=${nats.urls.join(',')}`, `--replicate-monitor=${nats.monitors.join()}`]
  const server = await Server.start([...contender.command(target), ...replication], port)
  try {
    const seconds = Number(given.seconds)
    const warmUp = Number(given['warm-up'])
    await work.prepare?.(target, tools, warmUp + seconds)
    if (warmUp > 0) await work.run(target, tools, warmUp)
    const before = userMicrosOf(server.pid)
    const { messages, perSecond } = await work.run(target, tools, seconds)
    return { perSecond, userMicros: (userMicrosOf(server.pid) - before) / messages }
  } finally {
    await server.kill()
  }
}

function cell(samples: readonly Sample[] = []): string {
  const rates = samples.map(({ perSecond }) => perSecond)
  const rate = median(rates)
  if (rate === undefined) return ''
  const spread = Math.round(((Math.max(...rates) - Math.min(...rates)) / 2 / rate) * 100)
  const micros = median(samples.map(({ userMicros }) => userMicros))!.toPrecision(2)
  return `${Math.round(rate).toLocaleString('en-US')} ±${spread}% (${micros} µs)`
}

async function main(): Promise<void> {
  const works = WORKS.filter(({ id }) => given.only?.split(',').includes(id) ?? true)
  if (works.length === 0) throw new Error(`--only=${given.only} names no workload; see --help`)
  using folder = new TempFolder('go-nsq')
  const tools = buildTools(folder.path)
  const all = contenders(built('nsqd'))
  const samples = new Map<string, Sample[]>()
  for (let repeat = 0; repeat < Number(given.repeats); repeat++) {
    for (const work of works) {
      const able = all.filter((one) => one.can(work))
      for (const contender of repeat % 2 === 0 ? able : able.toReversed()) {
        const sample = await measure(contender, work, tools)
        const key = `${work.id}, ${contender.name}`
        samples.set(key, [...(samples.get(key) ?? []), sample])
        process.stderr.write(`${key}: ${cell([sample])}\n`)
      }
    }
  }
  const heads = ['Workload', ...all.map(({ name }) => name)]
  const rows = works.map(({ id, name }) => [
    name,
    ...all.map((one) => cell(samples.get(`${id}, ${one.name}`))),
  ])
  const lines = [heads, heads.map(() => '---'), ...rows]
  process.stdout.write(`${lines.map((cells) => `| ${cells.join(' | ')} |`).join('\n')}\n`)
}

if (given.help) process.stdout.write(HELP)
else await main()
