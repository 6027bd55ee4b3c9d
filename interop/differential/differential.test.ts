// Generated scripts and HTTP calls, played on the real nsqd 1.3.0 and on ours. The long form is main.ts.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { assertAgreement, FIRST_SCRIPTS } from './agreement.ts'
import { compare, describeMismatch } from './compare.ts'
import { differences } from './differences.ts'
import { REDELIVERY } from './redelivery.ts'
import { Setups } from './setups.ts'
import { repositoryFolder } from '../folders.ts'
import { prepareOrSkip } from '../skip.ts'

void test(`${FIRST_SCRIPTS} generated scripts show no difference that is not on the list`, (t) =>
  assertAgreement(t, 0, FIRST_SCRIPTS))

void test('a requeued message is redelivered with the same attempt counts', async (t) => {
  await using setups = await prepareOrSkip(t, () => Setups.start())
  if (setups === undefined) return
  const mismatch = await compare(REDELIVERY, setups.get('open').players, new Map())
  assert.equal(mismatch && describeMismatch(mismatch), undefined)
})

void test('every deliberate difference is documented', async () => {
  const page = await readFile(join(repositoryFolder, 'docs', 'differences.md'), 'utf8')
  const text = page.toLowerCase().replaceAll(/\s+/g, ' ')
  const missing = differences.filter(({ name }) => !text.includes(`**${name}.**`.toLowerCase()))
  assert.deepEqual(missing, [])
})
