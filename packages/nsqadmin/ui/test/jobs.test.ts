import assert from 'node:assert/strict'
import { describe, it } from 'node:test'

import {
  countText,
  durationText,
  JOB_STATES,
  optionsOf,
  queueName,
  stateText,
} from '../src/lib/jobs.ts'
import { jobPath, parseRoute } from '../src/lib/routes.ts'

describe('a queue', () => {
  it('is named by its topic, and by its channel too unless that is the default', () => {
    const names = ['workers', 'audit'].map((channel) => queueName({ topic: 'mail', channel }))
    assert.deepEqual(names, ['mail', 'mail/audit'])
  })

  it('has exact counts only if every node was counted', () => {
    const counts = { waiting: 1200, deferred: 0, in_flight: 1, finished: null, dead: 0 }
    const texts = (complete: boolean): string[] =>
      JOB_STATES.map((state) => countText({ ...counts, complete }, state))
    assert.deepEqual(texts(true), ['1,200', '0', '1', '–', '0'])
    assert.deepEqual(texts(false), ['≥ 1,200', '?', '≥ 1', '?', '?'])
  })
})

describe('a job', () => {
  it('is called finished only if a handler has finished it', () => {
    const texts = ['completed', 'cancelled', 'unknown', undefined].map((outcome) =>
      stateText({ state: 'finished', outcome }),
    )
    assert.deepEqual(texts, ['finished', 'cancelled', 'finished or removed', 'finished or removed'])
  })

  it('has a duration only if its start is known and precedes its end', () => {
    const texts = [500, 2_000, 2_001, undefined].map((started) =>
      durationText({ state: 'finished', started, finished: 2_000 }),
    )
    assert.deepEqual(texts, ['1.5s', '<1ms', undefined, undefined])
  })

  it("shows its options and the application's headers, but not nsqd's", () => {
    const headers = { '##id': 'a', '##max_attempts': '3', '##dead_by': 'w', constructor: { n: 1 } }
    assert.deepEqual(optionsOf(headers), [
      ['attempts', '3'],
      ['constructor', '{"n":1}'],
    ])
  })

  it('shows its limit on run time in the largest units', () => {
    assert.deepEqual(optionsOf({ '##max_run_time': '90000ms' }), [['maxRunTime', '1m30s']])
    assert.deepEqual(optionsOf({ '##max_run_time': 'soon' }), [['maxRunTime', 'soon']])
  })

  it('has an address that keeps any id', () => {
    const queue = { topic: 'mail', channel: 'a#ephemeral' }
    for (const id of ['..', 'a/b', '%2F', ' a+b ', '?a=b&run=c#d']) {
      const url = new URL(jobPath({ ...queue, id }), 'http://localhost')
      assert.deepEqual(parseRoute(url.pathname), { page: 'job', ...queue })
      assert.deepEqual([...url.searchParams], [['id', id]])
    }
  })
})
