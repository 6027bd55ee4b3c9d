// The model of `keep_results`: the setting changes at random, between finishes and crashes. A job
// has its result exactly if the setting was on at its finish, whatever the setting is later.

import assert from 'node:assert/strict'

import { Random } from '@tsq/testing'

import { QUEUE } from '../changes/world.ts'
import { OneNode } from './stages.ts'

const STEPS = 12

export async function runResultsModel(seed: number): Promise<void> {
  const random = new Random(seed)
  const stage = await OneNode.start(seed, { keep_finished: '1d' })
  const { client } = stage
  const results = new Map<string, string | undefined>()
  let isOn = true
  for (let step = 0; step < STEPS; step++) {
    if (random.chance(0.4)) {
      isOn = !isOn
      await client.must(`PUT /topic/settings?${QUEUE}`, { keep_results: isOn })
    }
    await client.must(`POST /pub?topic=q&id=job-${step}`, { step })
    assert.deepEqual(await client.work(`${step}`), [`job-${step}`])
    results.set(`job-${step}`, isOn ? `${step}` : undefined)
    if (random.chance(0.3)) stage.crash(random.pick(['kill', 'power cut'] as const))
    const [id, result] = random.pick([...results])
    const answer = await client.answerOf(client.result(id))
    assert.equal(answer, result ?? (isOn ? 'no_result' : 'RESULTS_NOT_KEPT'), `seed ${seed}, ${id}`)
  }
}
