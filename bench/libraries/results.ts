// Compares Python's time from add to result with Celery's: node bench/dist/libraries/results.js --help

import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import path from 'node:path'
import { parseArgs, promisify } from 'node:util'

import { findFreePort, NsqdProcess, parseNumber, TempFolder } from '@tsq/testing'

import { Server } from '../brokers/server.ts'
import { built, ROOT } from '../defaults/programs.ts'
import { median } from '../metrics.ts'

const HELP = `Usage: node bench/dist/libraries/results.js [--seconds 5] [--repeats 3] [--durability synced|written]

Each of 1 or 64 callers adds a job of 200 bytes, waits for its result, which is the same data, and begins again.
With synced, nsqd and redis-server sync before they confirm. With written, neither does. Each worker holds 64 jobs:
tsq's on threads, and Celery's for two child processes, with acks_late. The rows take turns, and the first half second
of each run is not timed. Needs Python and redis-server. The table goes to stdout, in Markdown.
`

const { values: given } = parseArgs({
  options: {
    seconds: { type: 'string', default: '5' },
    repeats: { type: 'string', default: '3' },
    durability: { type: 'string', default: 'synced' },
    help: { type: 'boolean', short: 'h', default: false },
  },
})

const CALLERS = [1, 64]
const APPENDFSYNC: Readonly<Record<string, string>> = { synced: 'always', written: 'everysec' }
const ROWS = [
  { title: 'tsq, threads', mode: 'tsq' },
  { title: 'tsq, coroutines', mode: 'tsq-async' },
  { title: 'Celery, threads', mode: 'celery' },
]

async function compare(): Promise<void> {
  const appendfsync = APPENDFSYNC[given.durability]
  if (appendfsync === undefined) throw new Error('--durability must be synced or written')
  using folder = new TempFolder('results')
  const port = await findFreePort()
  const where = ['--bind', '127.0.0.1', '--port', String(port), '--dir', folder.path]
  await using _redis = await Server.start(
    ['redis-server', ...where, '--save', '', '--appendonly', 'yes', '--appendfsync', appendfsync],
    port,
  )
  const config = folder.at('nsqd.cfg')
  writeFileSync(config, `[[topics]]\nmatch = "*"\ndurability = "${given.durability}"\n`)
  await using nsqd = await NsqdProcess.start({ flags: [`--config=${config}`] })

  const python = built('python-bench')
  const env = { ...process.env, PYTHONPATH: path.join(ROOT, 'clients/python/src') }
  const options = { cwd: path.join(ROOT, 'bench/libraries'), env }
  const argumentsOf = (mode: string, callers: number): string[] => {
    const url = mode === 'celery' ? `redis://127.0.0.1:${port}` : `http://${nsqd.httpAddress}`
    return ['results.py', mode, url, given.seconds, `${callers}`]
  }
  const workers = ['tsq', 'celery'].map((mode) =>
    spawn(python, argumentsOf(mode, 0), { ...options, stdio: ['ignore', 'ignore', 'inherit'] }),
  )
  const exits = workers.map((worker) => once(worker, 'exit'))
  const rates = ROWS.map(() => CALLERS.map((): number[] => []))
  try {
    for (let repeat = 1; repeat <= parseNumber(given.repeats); repeat++) {
      for (const [column, callers] of CALLERS.entries()) {
        for (const [row, { mode }] of ROWS.entries()) {
          const { stdout } = await promisify(execFile)(python, argumentsOf(mode, callers), options)
          rates[row]![column]!.push(Number.parseFloat(stdout))
          process.stderr.write(`${mode}-${callers}-${repeat}: ${stdout}`)
        }
      }
    }
  } finally {
    for (const worker of workers) worker.kill()
    await Promise.all(exits)
  }
  const table = [
    ['Results per second', '1 caller', '64 callers'],
    ['---', '---:', '---:'],
    ...ROWS.map(({ title }, row) => [title].concat(rates[row]!.map(format))),
  ]
  process.stdout.write(table.map((cells) => `| ${cells.join(' | ')} |\n`).join(''))
}

function format(rates: readonly number[]): string {
  return Math.round(median(rates)!).toLocaleString('en-US')
}

if (given.help) process.stdout.write(HELP)
else await compare()
