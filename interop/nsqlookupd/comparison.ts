// Plays the same calls on our nsqlookupd and on NSQ's.
import assert from 'node:assert/strict'
import { type TestContext } from 'node:test'
import { RunningLookupd } from '../daemons/nsqlookupd.ts'
import type { Outcome } from './mask.ts'
import { ScriptRunner } from './runner.ts'
import { makeScript, type Step } from './script.ts'
import { prepareOrSkip } from '../skip.ts'

const STEPS = 120
/** All queries are compared at this interval, in steps. */
const SNAPSHOT_EVERY = 5

type Pair = readonly [ours: RunningLookupd, reference: RunningLookupd]

/** Both, started; undefined where the test is skipped. */
export async function startPair(
  t: TestContext,
  flags: readonly string[] = [],
): Promise<Pair | undefined> {
  const start = (binary: 'ours' | 'reference') => async () => {
    const lookupd = await RunningLookupd.start(binary, flags)
    t.after(() => lookupd.stop())
    return lookupd
  }
  const ours = await prepareOrSkip(t, start('ours'))
  const reference = ours && (await prepareOrSkip(t, start('reference')))
  return ours && reference && [ours, reference]
}

/** Plays the scripts of these seeds on both, and fails at the first difference. */
export async function compareScripts(
  t: TestContext,
  firstSeed: number,
  lastSeed: number,
): Promise<void> {
  const pair = await startPair(t)
  if (pair === undefined) return
  const [ours, reference] = pair.map((lookupd) => new ScriptRunner(lookupd))
  assert.ok(ours && reference)
  let leftOver = 0
  for (let seed = firstSeed; seed <= lastSeed; seed += 1) {
    for (const [n, step] of makeScript(seed, STEPS).entries()) {
      const where = `seed ${seed}, step ${n}: ${describe(step)}`
      compare(await Promise.all([ours.run(step), reference.run(step)]), where)
      if ((n + 1) % SNAPSHOT_EVERY !== 0) continue
      const shown = await Promise.all([ours.snapshot(), reference.snapshot()])
      compare(shown, `what is there after ${where}`)
      leftOver += shown[1].leftOver.length - shown[0].leftOver.length
    }
    await Promise.all([ours.reset(), reference.reset()])
  }
  assert.ok(leftOver > 0, 'the reference keeps ephemeral names, else that needs no mask')
}

function compare([ours, reference]: readonly [Outcome, Outcome], where: string): void {
  assert.deepEqual(ours.response, reference.response, where)
}

function describe(step: Step): string {
  if (step.kind === 'http') return `${step.method} ${step.target}`
  if (step.kind === 'connect') return `peer ${step.peer} connects: ${JSON.stringify(step.magic)}`
  if (step.kind !== 'send') return `peer ${step.peer} ${step.kind}s`
  return `peer ${step.peer} sends ${JSON.stringify(step.bytes.toString('latin1'))}`
}
