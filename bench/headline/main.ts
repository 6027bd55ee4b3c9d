// The comparison with NSQ, as a reader gets them from freshly started servers: node bench/dist/headline/main.js --help

import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { cpus, loadavg } from 'node:os'
import path from 'node:path'
import { parseArgs } from 'node:util'

import { findFreePort, TempFolder } from '@tsq/testing'

import { bundled } from '../bundle.ts'
import { Server } from '../brokers/server.ts'
import { buildTools, built, flagsOf, IN_MEMORY } from '../defaults/programs.ts'
import type { Tools } from '../defaults/workloads.ts'
import { describeSets, type MeasuredSet, type ServerName, SERVERS } from './sets.ts'
import { checkInMemory, type Headline, HEADLINES } from './workloads.ts'

const HELP = `Usage: node bench/dist/headline/main.js --save=<file> [options]
       node bench/dist/headline/main.js <file>...

The first form measures one set in about four minutes, and saves it. Every run has a new server, without a warm-up, and the
servers take turns: ${SERVERS.join(', ')}. It needs Go and wrk, and builds NSQ as the
interop tests do. The second form prints messages per second and ratios, as ranges over the saved sets.

  --repeats=<n>  runs of each server and workload (default 2)
  --seconds=<n>  length of a publishing run (default 5); consuming runs are shorter
  --only=<a,b>   of ${HEADLINES.map(({ id }) => id).join(', ')}
`

function positive(flag: string, text: string): number {
  if (!/^[1-9]\d*$/.test(text)) throw new Error(`--${flag} must be a positive integer`)
  return Number(text)
}

function select(only: string | undefined): readonly Headline[] {
  return (only?.split(',') ?? HEADLINES.map(({ id }) => id)).map((id) => {
    const found = HEADLINES.find((one) => one.id === id)
    if (found === undefined) throw new Error(`--only: there is no workload "${id}"; see --help`)
    return found
  })
}

function versionOf([program = '', ...args]: readonly string[]): string {
  return execFileSync(program, [...args, '--version'], { encoding: 'utf8' }).trim()
}

async function measureOnce(
  command: readonly string[],
  headline: Headline,
  tools: Tools,
  seconds: number,
): Promise<number> {
  using folder = new TempFolder('headline')
  const [port, httpPort] = [await findFreePort(), await findFreePort()]
  const target = { tcp: `127.0.0.1:${port}`, http: `127.0.0.1:${httpPort}`, folder: folder.path }
  // Neither server opens its TCP port later than this one.
  const server = await Server.start([...command, ...flagsOf(target)], httpPort)
  try {
    const rate = await headline.measure(target, tools, seconds)
    if (!(rate > 0)) throw new Error(`${headline.name}: the load reported a rate of ${rate}`)
    if (command.includes(IN_MEMORY)) await checkInMemory(target)
    return rate
  } finally {
    await server.kill()
  }
}

async function measureSet(
  headlines: readonly Headline[],
  repeats: number,
  seconds: number,
): Promise<MeasuredSet> {
  if (spawnSync('wrk', ['--version']).error) throw new Error('wrk is not installed')
  using folder = new TempFolder('go-nsq')
  const tools = buildTools(folder.path)
  const nsq = built('nsqd')
  const commands: Record<ServerName, string[]> = {
    // NSQ does not sync before it acknowledges, so this is the level to compare with.
    tsq: [process.execPath, bundled('nsqd'), '--ack-after=write'],
    'NSQ in memory': [nsq, IN_MEMORY],
    'NSQ with default flags': [nsq],
  }
  const conditions = [
    `${cpus()[0]?.model.trim()}, ${cpus().length} cores`,
    versionOf(commands.tsq),
    versionOf([nsq]),
    `--repeats=${repeats} --seconds=${seconds}`,
  ].join('; ')
  const date = `${new Date().toISOString().slice(0, 16).replace('T', ' ')} UTC`
  process.stderr.write(`Load average: ${loadavg()[0]!.toFixed(1)}\n`)
  const rates: MeasuredSet['rates'] = {}
  for (const headline of headlines) {
    const runs = { tsq: [], 'NSQ in memory': [], 'NSQ with default flags': [] }
    const byServer: Record<ServerName, number[]> = (rates[headline.name] = runs)
    for (let repeat = 0; repeat < repeats; repeat++) {
      for (const server of repeat % 2 === 0 ? SERVERS : SERVERS.toReversed()) {
        const rate = Math.round(await measureOnce(commands[server], headline, tools, seconds))
        byServer[server].push(rate)
        process.stderr.write(`${headline.name}, ${server}: ${rate}\n`)
      }
    }
  }
  return { date, conditions, rates }
}

function readSet(file: string): MeasuredSet {
  try {
    const set = JSON.parse(readFileSync(file, 'utf8')) as MeasuredSet
    if (set.rates === undefined) throw new Error('it has no rates')
    return set
  } catch (cause) {
    throw new Error(`cannot read the set ${file}: ${(cause as Error).message}`, { cause })
  }
}

async function main(): Promise<string> {
  const { values, positionals: files } = parseArgs({
    allowPositionals: true,
    options: {
      save: { type: 'string' },
      repeats: { type: 'string', default: '2' },
      seconds: { type: 'string', default: '5' },
      only: { type: 'string' },
      help: { type: 'boolean', short: 'h', default: false },
    },
  })
  const { save, repeats, seconds, only } = values
  if (values.help) return HELP
  if (save === undefined && files.length > 0) return describeSets(files.map(readSet))
  if (save === undefined || files.length > 0) throw new Error(HELP)
  if (existsSync(save)) throw new Error(`${save} exists; each set has its own file`)
  mkdirSync(path.dirname(save), { recursive: true })
  const set = await measureSet(
    select(only),
    positive('repeats', repeats),
    positive('seconds', seconds),
  )
  writeFileSync(save, `${JSON.stringify(set, undefined, 2)}\n`)
  return describeSets([set])
}

try {
  process.stdout.write(await main())
} catch (error) {
  process.stderr.write(`${(error as Error).message}\n`)
  process.exitCode = 1
}
