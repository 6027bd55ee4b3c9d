// Plays chosen rows, seeds and placements, and prints the table of pauses.

import { resolve } from 'node:path'
import { parseArgs } from 'node:util'

import { longRunSeed, parseNumber } from '@tsq/testing'

import { CHOICES, type Placement } from './placement.ts'
import { type Row, ROWS } from './rows.ts'
import { CLUSTERS_AT_ONCE, Sandboxes } from './sandbox.ts'
import { ALL_ROWS, selectRows } from './selection.ts'
import { TABLE_HEAD, tableRow } from './verdict/table.ts'

const USAGE = `Usage: node interop/dist/partitions/limping/main.js [option]... [row]...

Plays the rows, or all whose fault lasts. "disk" and "disk:*:hung" select several.
The faults of "short", "long", "rare", "stalls", "loss" and "second" come and go.
Needs root. TSQ_SEED sets the seed.

  --jobs=${CLUSTERS_AT_ONCE}  clusters at once
${Object.entries(CHOICES)
  .map(([name, choices]) => `  --${name}=${choices.join('|')}\n`)
  .join('')}  --nsqd=SCRIPT  another nsqd, such as an earlier release's
  --consumer-probe=/delivering  use /live for an nsqd without that route
  --keep-logs  also of rows that pass

${ALL_ROWS.map(({ name }) => name).join('\n')}`

function fail(text: string): never {
  process.stderr.write(`${text}\n`)
  process.exit(2)
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    jobs: { type: 'string', default: String(CLUSTERS_AT_ONCE) },
    streams: { type: 'string' },
    meta: { type: 'string' },
    connections: { type: 'string' },
    library: { type: 'string' },
    nsqd: { type: 'string' },
    'consumer-probe': { type: 'string' },
    'keep-logs': { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})
const jobs = parseNumber(values.jobs)
if (values.help || !(jobs >= 1)) fail(USAGE)

const placement: Record<string, string> = {}
for (const [name, choices] of Object.entries<readonly string[]>(CHOICES)) {
  const value = values[name as keyof Placement]
  if (value === undefined) continue
  if (!choices.includes(value)) fail(`--${name} must be one of ${choices.join(', ')}`)
  placement[name] = value
}

const waiting: Row[] = positionals.length > 0 ? selectRows(positionals) : [...ROWS]
const seed = longRunSeed()
using sandboxes = await Sandboxes.prepare({
  seed,
  placement,
  nsqd: values.nsqd && resolve(values.nsqd),
  consumerProbe: values['consumer-probe'],
  keepsLogs: values['keep-logs'],
})

async function playInTurn(): Promise<void> {
  for (let row = waiting.shift(); row !== undefined; row = waiting.shift()) {
    const played = await sandboxes.play(row)
    if (played.failures.length > 0) process.exitCode = 1
    console.log(tableRow(played))
  }
}

console.log(`seed ${seed}, logs in ${sandboxes.folder}\n${TABLE_HEAD}`)
await Promise.all(Array.from({ length: jobs }, playInTurn))
