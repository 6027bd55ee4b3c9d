import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random, SEED } from '@tsq/testing'

import { type Case, listCases, runCases } from './failed-calls.ts'
import { LEVELS } from './workload.ts'

/** One random case of each kind. */
function sample(cases: readonly Case[], kindOf: (one: Case) => string): Case[] {
  const random = new Random(SEED)
  const kinds = [...new Set(cases.map(kindOf))]
  return kinds.map((kind) => random.pick(cases.filter((one) => kindOf(one) === kind)))
}

for (const level of LEVELS) {
  test(`each outcome and extent of a failed call loses nothing (--ack-after=${level})`, async () => {
    await runCases(sample(await listCases(level), ({ outcome, extent }) => outcome + extent))
  })
}

test('a segment that stays unreadable or unsyncable loses nothing', async () => {
  const cases = (await listCases('write')).filter(
    ({ site, outcome, extent }) =>
      /^(readLater|syncLater) .*[.]log$/.test(site) && outcome === 'EIO' && extent === 'that file',
  )
  const first = cases.filter(({ site }, i) => cases.findIndex((one) => one.site === site) === i)
  assert.ok(first.length >= 6)
  await runCases(first)
})

test('a volume that is away when a segment is opened loses nothing', async () => {
  const cases = (await listCases('write')).filter(
    ({ site, outcome }) => /^open .*[.]log$/.test(site) && outcome === 'ENOENT',
  )
  const last = cases.filter(({ site }, i) => cases.findLastIndex((one) => one.site === site) === i)
  assert.ok(last.length >= 4)
  await runCases(last)
})

test('a volume that goes away as a start begins is not taken for a new one', async () => {
  const cases = await listCases('write')
  await runCases(cases.filter(({ call, outcome }) => call < 4 && outcome === 'ENOENT'))
})

test('a read that fails once loses no id', async () => {
  const cases = (await listCases('write')).filter(
    ({ site, outcome, extent }) =>
      /^read .*[/]jobs[/]N[.]log$/.test(site) && outcome === 'EIO' && extent === 'that call',
  )
  assert.ok(cases.length >= 4)
  await runCases(cases)
})

test("the node is unhealthy for as long as a topic's folder refuses its segments", async () => {
  const cases = (await listCases('write')).filter(
    ({ site, extent }) => /^open .*[/]events[/]N[.]log$/.test(site) && extent === 'that folder',
  )
  const last = cases.filter(
    ({ outcome }, i) => cases.findLastIndex((one) => one.outcome === outcome) === i,
  )
  assert.equal(last.length, 3)
  await runCases(last)
})

test('the publishes that a full pool has refused do not count as lost', async () => {
  const cases = (await listCases('fsync')).filter(
    ({ site, outcome, extent }) =>
      /^syncLater .*[.]log$/.test(site) && outcome === 'full pool' && extent === 'all files',
  )
  await runCases([cases[0]!, cases.at(-4)!])
})

test('the sequence numbers that a restart skips after refused publishes do not count as lost', async () => {
  const cases = (await listCases('fsync')).filter(
    ({ site, outcome, extent }) =>
      /^syncFolder .*failing[.]c[.]dead$/.test(site) &&
      outcome === 'full pool' &&
      extent === 'that file',
  )
  assert.ok(cases.length >= 2)
  await runCases(cases)
})
