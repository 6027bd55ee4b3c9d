import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { SEED } from '@tsq/testing'
import { describeMismatch } from './compare.ts'
import { runDifferential } from './main.ts'
import { prepareOrSkip } from '../skip.ts'

/** The first scripts run with every change, the others before a release. */
export const FIRST_SCRIPTS = 400

/** Plays the scripts from number `from` on, and fails at any difference that is not on the list. */
export async function assertAgreement(
  t: TestContext,
  from: number,
  scripts: number,
): Promise<void> {
  const result = await prepareOrSkip(t, () => runDifferential({ seed: SEED, from, scripts }))
  if (result === undefined) return
  const { mismatches, used } = result
  for (const [{ name }, count] of used) t.diagnostic(`${count} times: ${name}`)
  assert.deepEqual(mismatches.map(describeMismatch), [])
}
