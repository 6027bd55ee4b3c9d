// Plays scripts on simulated setups: main.js <first seed> [<count>] [<a key of SETUPS>...].
// Each difference is printed with the shortest script that shows it. TSQ_TRACE=1 plays that script
// again, with its requests and logs.

import { longRunSeed, parseNumber } from '@tsq/testing'
import { shrink } from '@tsq/testing/simulation'

import { scriptOf } from './generator.ts'
import { isOfQueue, type Step } from './script.ts'
import { findMismatch, type Mismatch } from './simulated/play.ts'
import { preload } from './simulated/preload.ts'
import { type Kind, QUEUE_SETUPS, SETUPS, setupsOf } from './simulated/setups.ts'
import { withGrowing } from './simulated/growing.ts'

const MAX_FAILURES = Number(process.env['TSQ_FAILURES'] ?? 1)
const MAX_SHRINK_TRIES = 30
const trace = process.env['TSQ_TRACE']
delete process.env['TSQ_TRACE']

async function shortestReport(kind: Kind, { call, script, report }: Mismatch): Promise<string> {
  const opens = script.steps.findIndex((step) => /^(declare|createChannel)$/.test(step.call)) + 1
  const playWith = (steps: readonly Step[]): Promise<Mismatch | undefined> =>
    findMismatch(
      { ...script, steps: [...script.steps.slice(0, opens), ...steps, script.steps.at(-1)!] },
      kind,
    )
  const stillFails = async (steps: readonly Step[]): Promise<boolean> =>
    (await playWith(steps))?.call === call
  const steps = await shrink(script.steps.slice(opens, -1), stillFails, MAX_SHRINK_TRIES)
  if (trace !== undefined) process.env['TSQ_TRACE'] = trace
  return (await playWith(steps))?.report ?? report
}

const [first = longRunSeed(), count = 1] = process.argv.slice(2, 4).map(parseNumber)
const names = process.argv.slice(4)
if (!names.every((name) => name in SETUPS))
  throw new Error(`a setup must be one of ${Object.keys(SETUPS).join(', ')}`)
await preload()
let failures = 0
for (let seed = first; seed < first + count; seed++) {
  const script = scriptOf(seed)
  for (const name of names.length > 0 ? names : setupsOf(seed)) {
    if (isOfQueue(script) && !(name in QUEUE_SETUPS)) continue
    const played = SETUPS[name]!.grows ? withGrowing(script) : script
    const mismatch = await findMismatch(played, SETUPS[name]!).catch((cause: unknown) => {
      throw new Error(`seed ${seed} has failed on ${name}`, { cause })
    })
    if (mismatch === undefined) continue
    console.log(`seed ${seed} differs on ${name}:`)
    console.log(await shortestReport(SETUPS[name]!, mismatch))
    if (++failures >= MAX_FAILURES) process.exit(1)
    break
  }
}
console.log(`${count} scripts, ${failures} differed`)
process.exit(failures === 0 ? 0 : 1)
