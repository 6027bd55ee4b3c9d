// Compares the Python and Go libraries with their peers: node bench/dist/libraries/main.js --help

import { writeFileSync } from 'node:fs'
import { execFile } from 'node:child_process'
import path from 'node:path'
import { parseArgs, promisify } from 'node:util'

import { AckPolicy, jetstream, jetstreamManager } from '@nats-io/jetstream'
import { connect } from '@nats-io/transport-node'
import { findFreePort, NsqdProcess, parseNumber, TempFolder, until } from '@tsq/testing'
import { Queue } from 'tsq'

import { Server } from '../brokers/server.ts'
import { built, ROOT } from '../defaults/programs.ts'
import { median } from '../metrics.ts'

const HELP = `Usage: node bench/dist/libraries/main.js [--jobs 15000] [--repeats 3] [--only <pattern>] [--columns <pattern>]

Runs no-op jobs of 200 bytes of JSON in one worker, against one nsqd, one nats-server with a file stream, and one
redis-server that syncs its log each second. Every worker decodes each job, and holds 10 or 100. NATS's call the
handler inline, and do not wait for their acknowledgements. Celery has two child processes and acks_late. Dramatiq
has that many threads, and prefetches twice as many jobs. Django's worker has two child processes, as Celery's has,
and holds one job for each. Those three run a fifth as many jobs.
The first fifth of each run is not timed. Needs Go, Python and redis-server.
--only and --columns choose rows and columns by regular expressions for their titles.
The table goes to stdout, in Markdown.
`

const { values: given } = parseArgs({
  options: {
    jobs: { type: 'string', default: '15000' },
    repeats: { type: 'string', default: '3' },
    only: { type: 'string', default: '' },
    columns: { type: 'string', default: '' },
    help: { type: 'boolean', short: 'h', default: false },
  },
})

const DATA = { text: 'x'.repeat(189) }
const FILL_BATCH = 500
/** As in the interop tests, whose compiled packages it then shares. */
const GO_BUILD = ['build', '-trimpath', '-buildvcs=false', '-gcflags=all=-dwarf=false']
/** How many jobs a worker holds. With 0, the program adds jobs one at a time instead, and with -16 from 16 callers. */
const COLUMNS = [10, 100, 0, -16, -64]
/** The other programs have one caller. */
const MANY_CALLERS: ReadonlySet<string> = new Set(['python tsq-async', 'go tsq', 'go asynq'])
const ROWS = [
  { title: 'Python: tsq, coroutine', language: 'python', mode: 'tsq-async' },
  { title: 'Python: tsq, function', language: 'python', mode: 'tsq' },
  { title: 'Python: tsq, Django task', language: 'django', mode: 'tsq' },
  { title: 'Python: nats-py, `fetch`', language: 'python', mode: 'nats-fetch' },
  { title: 'Python: Celery', language: 'pythonOnRedis', mode: 'celery' },
  { title: 'Python: Dramatiq', language: 'pythonOnRedis', mode: 'dramatiq' },
  { title: 'Go: tsq', language: 'go', mode: 'tsq' },
  { title: 'Go: nats.go, `Fetch`', language: 'go', mode: 'nats-fetch' },
  { title: 'Go: nats.go, `Consume`', language: 'go', mode: 'nats-consume' },
  { title: 'Go: asynq', language: 'go', mode: 'asynq' },
] as const

const run = promisify(execFile)

/** Runs a program against a URL, and returns its jobs per second. */
type Measure = (url: string) => Promise<number>

async function fill(count: number, add: (batch: (typeof DATA)[]) => Promise<unknown>) {
  for (let left = count; left > 0; left -= FILL_BATCH)
    await add(Array.from({ length: Math.min(left, FILL_BATCH) }, () => DATA))
}

async function onTsq(nsqd: NsqdProcess, name: string, backlog: number, measure: Measure) {
  await using queue = new Queue(name, { connection: nsqd.httpAddress })
  await queue.ready()
  await fill(backlog, (batch) => queue.addBulk(batch.map((data) => ({ data }))))
  const rate = await measure(`http://${nsqd.httpAddress}`)
  if (backlog > 0) await nsqd.drained(name, 'workers')
  return rate
}

async function onNats(port: number, name: string, backlog: number, measure: Measure) {
  const connection = await connect({ port })
  try {
    const manager = await jetstreamManager(connection)
    await manager.streams.add({ name, subjects: [name] })
    await manager.consumers.add(name, {
      durable_name: name,
      ack_policy: AckPolicy.Explicit,
      max_ack_pending: -1,
    })
    const stream = jetstream(connection)
    await fill(backlog, (batch) =>
      Promise.all(batch.map((data) => stream.publish(name, JSON.stringify(data)))),
    )
    const rate = await measure(`nats://127.0.0.1:${port}`)
    const isDrained = async () =>
      (await manager.consumers.info(name, name)).ack_floor.stream_seq === backlog
    await until('JetStream has every acknowledgement', isDrained)
    return rate
  } finally {
    await connection.close()
  }
}

function format(rates: readonly number[]): string {
  if (rates.length === 0) return ''
  const middle = median(rates)!
  const spread = (Math.max(...rates) - Math.min(...rates)) / 2 / middle
  return `${Number(middle.toPrecision(3)).toLocaleString('en-US')} ±${Math.round(100 * spread)}%`
}

function titleOf(held: number): string {
  if (held > 0) return `Run, ${held} at a time`
  return held === 0 ? 'Add singly' : `Add, ${-held} callers`
}

async function compare(): Promise<void> {
  using folder = new TempFolder('libraries')
  const cwd = path.join(ROOT, 'bench/libraries')
  const env = { ...process.env, PYTHONPATH: path.join(ROOT, 'clients/python/src') }
  await run('go', [...GO_BUILD, '-o', folder.at('program')], {
    cwd,
    env: { ...env, CGO_ENABLED: '0' },
  })
  const programs = {
    go: [folder.at('program')],
    python: [built('python-dev'), 'program.py'],
    pythonOnRedis: [built('python-bench'), 'redis_queues.py'],
    django: [built('python-bench'), '-c', 'import django_program; django_program.main()'],
  }
  const port = await findFreePort()
  const natsFlags = ['-js', '-sd', folder.path, '-a', '127.0.0.1', '-p', String(port)]
  await using _nats = await Server.start([built('nats-server'), ...natsFlags], port)
  const redisPort = await findFreePort()
  const where = ['--bind', '127.0.0.1', '--port', String(redisPort), '--dir', folder.path]
  await using _redis = await Server.start(
    ['redis-server', ...where, '--save', '', '--appendonly', 'yes'],
    redisPort,
  )
  // No peer syncs before it confirms.
  const config = `${folder.path}/nsqd.cfg`
  writeFileSync(config, '[[topics]]\nmatch = "*"\ndurability = "written"\n')
  await using nsqd = await NsqdProcess.start({ flags: [`--config=${config}`] })

  const rows = ROWS.filter(({ title }) => new RegExp(given.only).test(title)).map((row) => ({
    row,
    rates: COLUMNS.map((): number[] => []),
  }))
  for (let repeat = 1; repeat <= parseNumber(given.repeats); repeat++) {
    for (const { row, rates } of rows) {
      for (const [column, held] of COLUMNS.entries()) {
        const isDjango = row.language === 'django'
        if (!new RegExp(given.columns).test(titleOf(held))) continue
        if (held < 0 && !MANY_CALLERS.has(`${row.language} ${row.mode}`)) continue
        if (isDjango && held === 100) continue
        const name = `${row.language}-${row.mode}-${held}-${repeat}`
        const workDivisor = row.language === 'pythonOnRedis' || isDjango ? 5 : 1
        const count = Math.ceil(parseNumber(given.jobs) / (held === 0 ? 10 : workDivisor))
        const backlog = held <= 0 || isDjango ? 0 : count
        const measure: Measure = async (url) => {
          const [program, ...args] = [
            ...programs[row.language],
            row.mode,
            url,
            name,
            `${count}`,
            `${held}`,
          ]
          return Number.parseFloat((await run(program, args, { cwd, env })).stdout)
        }
        let rate: number
        if (row.mode.startsWith('tsq')) rate = await onTsq(nsqd, name, backlog, measure)
        else if (row.mode.startsWith('nats')) rate = await onNats(port, name, backlog, measure)
        else rate = await measure(`redis://127.0.0.1:${redisPort}`)
        rates[column]!.push(rate)
        process.stderr.write(`${name}: ${Math.round(rate)}\n`)
      }
    }
  }
  const table = [
    ['Jobs per second', ...COLUMNS.map(titleOf)],
    ['---', ...COLUMNS.map(() => '---:')],
    ...rows.map(({ row, rates }) => [row.title as string].concat(rates.map(format))),
  ]
  process.stdout.write(table.map((cells) => `| ${cells.join(' | ')} |\n`).join(''))
}

if (given.help) process.stdout.write(HELP)
else await compare()
