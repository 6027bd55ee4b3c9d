// Plays each row of the guide from BullMQ on BullMQ and on tsq.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { test } from 'node:test'

import { commandMissing } from '@tsq/testing'
import { openBroker, type QueueOptions } from 'tsq'

import { installBullMq } from '../build.ts'
import { repositoryFolder } from '../folders.ts'
import type { BullMq } from './bullmq-api.ts'
import { BullSide } from './bullmq-side.ts'
import { type Redis, startRedis } from './redis.ts'
import { ADDING } from './scenarios/adding.ts'
import { DEFAULTS } from './scenarios/defaults.ts'
import { OPERATING } from './scenarios/operating.ts'
import { WITH_PROCESSES } from './scenarios/processes.ts'
import { PROCESSING } from './scenarios/processing.ts'
import type { Scenario } from './side.ts'
import { TsqSide } from './tsq-side.ts'

// For the row about cron, local time must differ from UTC.
process.env['TZ'] = 'Asia/Tokyo'

const SCENARIOS = [...DEFAULTS, ...ADDING, ...PROCESSING, ...OPERATING, ...WITH_PROCESSES]
const skip = commandMissing('redis-server', 'redis-server')

/** The rows of the guide's tables, each as its first cell and the rest. */
function readRows(): Map<string, string> {
  const lines = readFileSync(
    join(repositoryFolder, 'docs/guides/migrate/from-bullmq.md'),
    'utf8',
  ).split('\n')
  const isRule = (i: number): boolean => lines[i]?.startsWith('| ---') === true
  const rows = lines.filter((line, i) => line.startsWith('|') && !isRule(i) && !isRule(i + 1))
  return new Map(
    rows.map((row) => row.split('|')).map(([, first, ...rest]) => [first!.trim(), rest.join('|')]),
  )
}

test('every row of the guide has a scenario, and says what that expects', () => {
  const rows = readRows()
  assert.deepEqual(
    [...new Set(SCENARIOS.map(({ row }) => row))].toSorted(),
    [...rows.keys()].toSorted(),
  )
  for (const { row, says } of SCENARIOS)
    assert.ok(rows.get(row)!.includes(says), `the row "${row}" lacks "${says}"`)
})

async function playOnTsq(
  { options, play }: Scenario,
  more?: QueueOptions<string>,
): Promise<unknown> {
  await using side = new TsqSide(await openBroker({ inMemory: true }), { ...options, ...more })
  return await play(side)
}

async function playOnBullMq({ play }: Scenario, library: BullMq, redis: Redis): Promise<unknown> {
  await using side = new BullSide(library, redis)
  return await play(side)
}

test('the rows hold for both', { skip }, async (t) => {
  const library = createRequire(import.meta.url)(await installBullMq()) as BullMq
  await using redis = await startRedis()
  const compare = async (scenario: Scenario): Promise<void> => {
    const results = {
      bullmq: await playOnBullMq(scenario, library, redis),
      tsq: await playOnTsq(scenario),
    }
    if ('both' in scenario)
      return assert.deepEqual(results, { bullmq: scenario.both, tsq: scenario.both })
    const { bullmq, tsq, remedy } = scenario
    assert.deepEqual(results, { bullmq, tsq })
    if (remedy !== undefined) assert.deepEqual(await playOnTsq(scenario, remedy), bullmq)
  }
  for (const one of SCENARIOS) await t.test(`${one.row}: ${one.says}`, () => compare(one))
})
