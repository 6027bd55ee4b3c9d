// Runs many scenarios of the partition simulation: main.js <first seed> [<count> [<action>...]].
// Without actions, every tenth seed rolls streams back instead. With `rollBack` as the only one, all do.
// Another tenth partitions a topic that has a backlog.
// Two tenths run long jobs, with planned events only or with faults: `leases` and `leasesAndFaults`.
// One tenth has HTTP consumers, likewise: `receives` and `receivesAndFaults`.
// `rates` runs a channel with `rate_scope=cluster` and `hold_until`, and only when it is named.
// The same holds for `clocks`, whose seeds take the rows of a wrong clock in turn, and `outages`, in which all machines stop.
// It also holds for `ids`, which uses ids under changing keys, with faults for odd seeds.
// And for `growing`, in which the nodes' logs become partitions, with a fault at each step in turn.
// And for `openings`, in which new leaders serve the topic while they open others.
// And for `upgrade`, a rolling upgrade from 0.9.0 under load.
// TSQ_TRACE=1 prints the nodes' logs.

import { longRunSeed, parseNumber } from '@tsq/testing'

import { ACTIONS } from './actions/index.ts'
import { ROWS as CLOCK_ROWS, runWrongClock } from './clocks/scenario.ts'
import { runEarlierMessages } from './earlier/scenario.ts'
import { runGrowing } from './growing/scenario.ts'
import { runIds } from './ids/scenario.ts'
import { runLeases } from './leases/scenario.ts'
import { type Outage, OUTAGES, runOutage } from './outage/scenario.ts'
import { runRates } from './rates/scenario.ts'
import { runReceives } from './receive/scenario.ts'
import { runRollback } from './rollback/scenario.ts'
import { type Outcome, runScenario } from './scenario.ts'
import { runUpgrade } from './upgrade/scenario.ts'

const [first = longRunSeed(), count = 1] = process.argv.slice(2, 4).map(parseNumber)
const actions = process.argv.length > 4 ? process.argv.slice(4) : undefined
const isRollback = actions?.join() === 'rollBack'
const LEASES = ['leases', 'leasesAndFaults']
const RECEIVES = ['receives', 'receivesAndFaults']
const isAlone =
  isRollback ||
  [
    ...LEASES,
    ...RECEIVES,
    'rates',
    'clocks',
    'outages',
    'ids',
    'growing',
    'openings',
    'upgrade',
  ].includes(actions?.join() ?? '')
if (!isAlone && actions?.some((name) => !Object.hasOwn(ACTIONS, name))) {
  console.error(
    `the actions are: ${Object.keys(ACTIONS).join(' ')}, or alone: rollBack ${[...LEASES, ...RECEIVES, 'rates', 'clocks', 'outages', 'ids', 'growing', 'openings', 'upgrade'].join(' ')}`,
  )
  process.exit(2)
}

async function run(seed: number): Promise<Outcome> {
  const kind = actions?.join() ?? LEASES[(seed % 10) - 7]
  const inTurn = <T>(rows: readonly T[]): T => rows[seed % rows.length]!
  const uncounted = { acked: 0, judged: { refusals: 0, stalls: 0 } }
  if (kind === 'clocks')
    return { ...uncounted, violations: await runWrongClock(seed, inTurn(CLOCK_ROWS)) }
  if (kind === 'outages')
    return {
      ...uncounted,
      violations: await runOutage(seed, inTurn(Object.keys(OUTAGES) as Outage[])),
    }
  if (kind === 'openings') return runScenario(seed, undefined, true)
  if (kind === 'growing') return { ...uncounted, violations: await runGrowing(seed) }
  if (kind === 'upgrade') return { ...uncounted, violations: await runUpgrade(seed) }
  if (kind === 'ids') return { ...uncounted, violations: await runIds(seed, seed % 2 === 1) }
  if (kind === 'rates') return { ...(await runRates(seed)), judged: { refusals: 0, stalls: 0 } }
  if (kind !== undefined && LEASES.includes(kind))
    return { ...(await runLeases(seed, kind === 'leases')), judged: { refusals: 0, stalls: 0 } }
  const receives = actions?.join() ?? (seed % 10 === 9 ? RECEIVES[Math.floor(seed / 10) % 2]! : '')
  if (RECEIVES.includes(receives))
    return {
      ...(await runReceives(seed, receives === 'receives')),
      judged: { refusals: 0, stalls: 0 },
    }
  if (actions === undefined && seed % 10 === 5)
    return { ...(await runEarlierMessages(seed)), judged: { refusals: 0, stalls: 0 } }
  const rollsBack = actions === undefined ? seed % 10 === 0 : isRollback
  if (!rollsBack) return runScenario(seed, actions)
  return { ...(await runRollback(seed)), judged: { refusals: 0, stalls: 0 } }
}

let failed = 0
let acked = 0
let refusals = 0
let stalls = 0
for (let seed = first; seed < first + count; seed++) {
  const outcome = await run(seed).catch((error: Error) => ({
    violations: [error.stack!],
    acked: 0,
    judged: { refusals: 0, stalls: 0 },
  }))
  acked += outcome.acked
  refusals += outcome.judged.refusals
  stalls += outcome.judged.stalls
  if (outcome.violations.length === 0) continue
  failed += 1
  console.log(`seed ${seed}: ${outcome.violations.slice(0, 3).join('; ')}`)
}
console.log(`findings checked for ${refusals} refusals and ${stalls} stalls`)
console.log(
  `${count} scenarios from seed ${first}, ${acked} messages acknowledged, ${failed} failed`,
)
process.exitCode = failed > 0 ? 1 : 0
