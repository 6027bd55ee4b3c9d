// One long run with everything at once: an upgrade of one node through the archive, its growth into a cluster, and then faults and operations under load.

import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'

import { longRunSeed, parseNumber } from '@tsq/testing'
import { postgresMissing } from '@tsq/testing/postgres'

import { balancerMissing } from '../balancers/balancer.ts'
import { buildDriver } from '../libraries/driver.ts'
import { preparePrograms } from '../partitions/clients/programs.ts'
import { assertSandboxWorks, playIn } from '../partitions/limping/sandbox.ts'
import { installArchive } from './archive.ts'
import { FAULTS } from './steps/draw.ts'
import { OPERATIONS } from './steps/operations.ts'
import type { Plan } from './play.ts'

const STEPS = [...Object.keys(FAULTS), ...Object.keys(OPERATIONS)]
const USAGE = `Usage: node interop/dist/soak/main.js [option]... <older-checkout>

The older checkout must be built. Needs root. TSQ_SEED sets the seed.

  --minutes=30  for how long steps are drawn after the growth, though at least
                until every kind of fault has come
  --steps=A,B   play these steps instead
  --short       takes a few minutes: draws no steps, shortens the long jobs, and
                lets NSQ's clients reconnect at once
  --keep-logs   also if it passes

${STEPS.join('\n')}`
/** For the setup, the upgrade, the growth, one fault of each kind and the drain. */
const SPARE_MINUTES = 55
const STEP_MINUTES = 5

function fail(text: string): never {
  process.stderr.write(`${text}\n`)
  process.exit(2)
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    minutes: { type: 'string', default: '30' },
    steps: { type: 'string' },
    short: { type: 'boolean', default: false },
    'keep-logs': { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})
const steps = values.steps?.split(',') ?? (values.short ? [] : undefined)
const minutes = steps === undefined ? parseNumber(values.minutes) : steps.length * STEP_MINUTES
if (values.help || positionals.length !== 1 || !(minutes >= 0)) fail(USAGE)
const older = resolve(positionals[0]!)
if (!existsSync(join(older, 'packages/tsq/dist'))) fail(`${older} is not a built checkout`)
for (const step of steps ?? [])
  if (!STEPS.includes(step)) fail(`unknown step "${step}"; see --help`)
const missing = postgresMissing() || balancerMissing('haproxy')
if (missing !== false) fail(missing)
assertSandboxWorks()

const drivers = {
  python: await buildDriver('python'),
  asyncio: await buildDriver('asyncio'),
  go: await buildDriver('go'),
}
const seed = longRunSeed()
const programs = await preparePrograms()
const folder = mkdtempSync(join(tmpdir(), 'tsq-soak-'))
const archiveFolder = join(folder, 'archive')
const plan: Plan = {
  seed,
  minutes,
  steps,
  isShort: values.short,
  older,
  archive: await installArchive(archiveFolder),
  programs,
  drivers,
}
const cwd = join(folder, String(seed))
const timeline = join(cwd, 'timeline.log')
mkdirSync(cwd)
console.log(`seed ${seed}; the timeline is ${timeline}`)

const timeoutMs = (minutes + SPARE_MINUTES) * 60_000
const { failures } = await playIn(cwd, join(import.meta.dirname, 'play.js'), plan, timeoutMs)
rmSync(archiveFolder, { recursive: true })
const lines = existsSync(timeline) ? readFileSync(timeline, 'utf8').split('\n') : []
console.log(
  lines.filter((line) => /====|longest pauses| jobs in |have confirmed/.test(line)).join('\n'),
)
if (failures.length > 0) {
  console.log(`${failures.join('\n')}\nseed ${seed} has FAILED; the logs are in ${cwd}`)
  process.exitCode = 1
} else {
  console.log(`seed ${seed} has passed`)
  if (!values['keep-logs']) rmSync(folder, { recursive: true })
}
