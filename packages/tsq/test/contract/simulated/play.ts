// Plays a script on the oracle and on another simulated setup, and finds the first difference.

import { type Answer, cannotTell } from '../answers.ts'
import { Application } from '../application.ts'
import { Comparison } from '../comparison.ts'
import { isDelivery, type Script, type Step } from '../script.ts'
import { isLocal } from '../setup.ts'
import { Process } from './process.ts'
import { type Kind, ORACLE, SimulatedSetup } from './setups.ts'

/** More than the clocks of two simulated nodes differ. */
const STEP_MS = 50
/** A crash may repeat what a consumer has finished since the last checkpoint. */
const CHECKPOINT_MS = 2_000

/**
 * A call that could not tell is repeated when the node is back, and must then have the oracle's answer.
 * These calls may have acted on the other nodes, which changes that answer, so they end the script.
 */
const UNREPEATABLE: ReadonlySet<Step['call']> = new Set([
  'replaceMessage',
  'cancelMessage',
  'promoteMessage',
  'seek',
  'createChannel',
  'copyChannel',
  'emptyChannel',
  'deleteChannel',
  'returnDead',
  'dropDead',
  'runSchedule',
])

export interface Mismatch {
  readonly call: Step['call']
  /** The script as it was played, up to that call. */
  readonly script: Script
  readonly report: string
}

type Player<T> = (take: (step: Step) => Promise<Answer>, setup: SimulatedSetup) => Promise<T>

function play<T>(script: Script, kind: Kind, player: Player<T>): Promise<T> {
  const process = new Process(script.seed)
  return process.run(async () => {
    await using setup = await SimulatedSetup.start(process, kind)
    await using application = new Application(setup, script)
    const { loop } = process
    let savedMs = 0
    const take = async (step: Step): Promise<Answer> => {
      if (step.call === 'nodeDown' || step.call === 'nodeUp') {
        if (kind.hasFaults) await loop.sleep(savedMs - loop.now()).then(() => setup.disturb(step))
        return {}
      }
      if (step.call === 'nodesAdded') {
        if (kind.grows) await loop.sleep(savedMs - loop.now()).then(() => setup.grow(step))
        return {}
      }
      await loop.sleep(STEP_MS)
      const answer = await application.take(step)
      if (isDelivery(step)) savedMs = loop.now() + CHECKPOINT_MS
      return answer
    }
    return await player(take, setup)
  })
}

let lastOracle: { readonly script: string; readonly answers: Answer[] } | undefined

/** The answers of one undisturbed node. */
export async function askOracle(script: Script): Promise<Answer[]> {
  if (lastOracle?.script === JSON.stringify(script)) return lastOracle.answers
  const answers: Answer[] = []
  await play(script, ORACLE, async (take) => {
    for (const step of script.steps) answers.push(await take(step))
  })
  lastOracle = { script: JSON.stringify(script), answers }
  return answers
}

export async function findMismatch(original: Script, kind: Kind): Promise<Mismatch | undefined> {
  const comparison = new Comparison(original, kind)
  const { script } = comparison
  const expected = await askOracle(script)
  const mayBeUnsure = isLocal(kind)
  return play(script, kind, async (take, setup) => {
    for (const [at, step] of script.steps.entries()) {
      let answer = await take(step)
      if (mayBeUnsure && setup.isNodeDown && cannotTell(answer)) {
        if (UNREPEATABLE.has(step.call)) return undefined
        await take({ call: 'nodeUp' })
        answer = await take(step)
      }
      if (!comparison.isSame(expected[at]!, answer))
        return {
          call: step.call,
          script: { ...script, steps: script.steps.slice(0, at + 1) },
          report: comparison.describe(at, expected, answer),
        }
    }
    return undefined
  })
}
