// The short form of `node e2e/dist/schedules/main.js`.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { Random, SEED } from '@tsq/testing'
import type * as LeaderKills from '../../e2e/schedules/leader-kills.ts'
import { buildNatsServer } from '../build.ts'
import { repositoryFolder } from '../folders.ts'
import { prepareOrSkip } from '../skip.ts'

const MODULE = join(repositoryFolder, 'e2e', 'dist', 'schedules', 'leader-kills.js')

test('every due time of a one-second schedule is stored once through a kill of its owner', async (t) => {
  const program = await prepareOrSkip(t, buildNatsServer)
  if (program === undefined) return
  process.env['TSQ_NATS_SERVER'] = program
  const { killLeaders } = (await import(MODULE)) as typeof LeaderKills
  const { dueTimes, violations } = await killLeaders(1, new Random(SEED), (text) =>
    t.diagnostic(text),
  )
  assert.deepEqual(violations, [])
  assert.ok(dueTimes > 15)
})
