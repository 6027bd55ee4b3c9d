// NSQ's own bench_writer against nsqd, NSQ's nsqd, and the least that a server on Node.js must do, in turn:
// node bench/dist/pace/main.js --help

import { type ChildProcess, execFile, spawn } from 'node:child_process'
import os from 'node:os'
import path from 'node:path'
import { parseArgs, promisify } from 'node:util'

import { findFreePort, TempFolder } from '@tsq/testing'

import { Server } from '../brokers/server.ts'
import { median } from '../metrics.ts'

const OURS = path.resolve(import.meta.dirname, '../../../packages/tsq/bin/nsqd.js')
const LEAST = path.resolve(import.meta.dirname, 'least-server.js')
const HELP = `Usage: node bench/dist/pace/main.js --writer <NSQ's bench_writer> --nsqd <NSQ's nsqd> [--repeats 5] [--seconds 3] [--connections 2]

Publishes messages of 200 bytes, in batches of 200 and one by one, each awaited. One by one it does so also while other processes, of the
lowest priority, want all cores, so that these never sleep. Medians, and half of what lies between the lowest and the highest run, go to
stdout in Markdown.
`

interface Work {
  readonly name: string
  readonly batch: number
  readonly isBusy?: boolean
}

/** It ends by itself, whatever becomes of this process. */
const BUSY = 'const end = Date.now() + 60_000; while (Date.now() < end);'

const WORKS: readonly Work[] = [
  { name: 'in batches of 200', batch: 200 },
  { name: 'one by one', batch: 1 },
  { name: 'the same on busy cores', batch: 1, isBusy: true },
]

const { values: given } = parseArgs({
  options: {
    writer: { type: 'string' },
    nsqd: { type: 'string' },
    repeats: { type: 'string', default: '5' },
    seconds: { type: 'string', default: '3' },
    connections: { type: 'string', default: '2' },
    help: { type: 'boolean', short: 'h', default: false },
  },
})

type Command = (port: number, folder: string) => readonly string[]

function nsqd(program: readonly string[], ...flags: readonly string[]): Command {
  return (port, folder) => [
    ...program,
    `--tcp-address=127.0.0.1:${port}`,
    '--http-address=127.0.0.1:0',
    `--data-path=${folder}`,
    ...flags,
  ]
}

function least(...words: readonly string[]): Command {
  return (port, folder) => [process.execPath, LEAST, String(port), folder, ...words]
}

const servers: Readonly<Record<string, Command>> = {
  tsq: nsqd([process.execPath, OURS]),
  'NSQ, in memory': nsqd([given.nsqd ?? ''], '--mem-queue-size=10000000'),
  'read and answered': least(),
  'read, written to a file and answered': least('file'),
}

/** Keeps each core busy with what gives way to everything else. */
function keepBusy(): ChildProcess[] {
  return Array.from({ length: os.availableParallelism() }, () => {
    const busy = spawn(process.execPath, ['-e', BUSY], { stdio: 'ignore' })
    os.setPriority(busy.pid!, os.constants.priority.PRIORITY_LOW)
    return busy
  })
}

/** @returns messages a second. */
async function publish(command: Command, { batch, isBusy = false }: Work): Promise<number> {
  using folder = new TempFolder('pace')
  const port = await findFreePort()
  const server = await Server.start(command(port, folder.path), port)
  const others = isBusy ? keepBusy() : []
  try {
    const env = { ...process.env, GOMAXPROCS: given.connections }
    const flags = ['-size=200', `-batch-size=${batch}`, `-runfor=${given.seconds}s`]
    const where = `-nsqd-tcp-address=127.0.0.1:${port}`
    const { stderr } = await promisify(execFile)(given.writer!, [where, ...flags], { env })
    return Number(/ ([\d.]+)ops\/s/.exec(stderr)?.[1])
  } finally {
    for (const other of others) other.kill('SIGKILL')
    await server.kill()
  }
}

async function main(): Promise<void> {
  const names = Object.keys(servers)
  const rates = new Map<string, number[]>()
  for (let repeat = 0; repeat < Number(given.repeats); repeat++) {
    for (const work of WORKS) {
      // Each comes first as often.
      for (const name of repeat % 2 === 0 ? names : names.toReversed()) {
        const rate = await publish(servers[name]!, work)
        const key = `${name} ${work.name}`
        rates.set(key, [...(rates.get(key) ?? []), rate])
        process.stderr.write(`${key}: ${Math.round(rate)}\n`)
      }
    }
  }
  const cell = (name: string, work: Work): string => {
    const all = rates.get(`${name} ${work.name}`)!
    const middle = median(all)!
    const spread = ((Math.max(...all) - Math.min(...all)) / 2 / middle) * 100
    return `${Math.round(middle).toLocaleString('en-US')} ±${spread.toFixed(0)} %`
  }
  const heads = ['messages a second', ...WORKS.map((work) => work.name)]
  const rows = names.map((name) => [name, ...WORKS.map((work) => cell(name, work))])
  const lines = [heads, heads.map((_, at) => (at === 0 ? '---' : '---:')), ...rows]
  process.stdout.write(`${lines.map((cells) => `| ${cells.join(' | ')} |`).join('\n')}\n`)
}

if (given.help) process.stdout.write(HELP)
else if (given.writer === undefined || given.nsqd === undefined) {
  process.stderr.write(HELP)
  process.exitCode = 2
} else await main()
