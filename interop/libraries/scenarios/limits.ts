// Limits on jobs: their run time, a schedule's pending job, and a queue's rate.

import assert from 'node:assert/strict'

import { until } from '@tsq/testing'

import { PATIENT, type WorkerProcess } from '../driver.ts'
import { pick, type Scenarios, SHORT_LEASE_MS, type Stage } from '../stage.ts'

const ENDLESS = { to: 'endless', ms: 600_000 }
const TOO_LONG = 'ran longer than max_run_time'

/** Checks that the only job has failed at its limit, and that the worker has reported that once. */
async function endsAtLimit(stage: Stage, worker: WorkerProcess): Promise<void> {
  await worker.seen('lost')
  await stage.nsqd.drained(stage.topic, 'workers')
  const dead = await stage.nsqd.get(`/dead/list?topic=${stage.topic}&channel=workers`)
  assert.ok(dead.includes(TOO_LONG), dead)
  await worker.logged(TOO_LONG)
  await worker.stop()
  assert.equal(worker.events('begin').length, 1)
  assert.match(worker.output, /error/i)
  assert.equal(worker.output.split(TOO_LONG).length - 1, 1, worker.output)
  assert.doesNotMatch(worker.output, /may run again|lease lost/)
}

export const LIMITS: Scenarios = {
  async 'fails a job at its own limit on run time'(stage) {
    await stage.caller({ attempts: 1 }).add(ENDLESS, { maxRunTimeMs: 1_000 })
    await endsAtLimit(stage, stage.worker({ leaseMs: 600_000 }))
  },

  async "reports a job that reaches the queue's limit after its first lease"(stage) {
    const settings = { max_run_time: `${SHORT_LEASE_MS + 500}ms` }
    await stage.caller({ attempts: 1, settings }).add(ENDLESS)
    await endsAtLimit(stage, stage.worker({ leaseMs: SHORT_LEASE_MS }))
  },

  async "lets a job with its own limit outlast the queue's, and its first lease"(stage) {
    const caller = stage.caller({ attempts: 1, settings: { max_run_time: '1s' } })
    const data = { to: 'long', ms: SHORT_LEASE_MS + 1_000 }
    await caller.addBulk([
      { data, id: 'long', maxRunTimeMs: 600_000 },
      { data: { to: 'delayed' }, delayMs: 600_000 },
    ])
    await stage.worker({ leaseMs: SHORT_LEASE_MS }).seen('end')
    await until(
      'its finish',
      async () => (await caller.find('long'))!['completed'] === true,
      PATIENT,
    )
  },

  async "gives a schedule's jobs their limit on run time"(stage) {
    const schedules = { tick: { every: '1s', data: ENDLESS, maxRunTimeMs: 1_000 } }
    await stage.worker({ schedules, leaseMs: 600_000 }).logged(TOO_LONG)
  },

  async 'skips the runs of a schedule with an id while its job is pending'(stage) {
    const schedules = { tick: { every: '1s', data: { to: 'report' }, id: 'report' } }
    const caller = stage.caller({ schedules })
    await caller.find('declares the queue')
    const hasSkipped = async (): Promise<boolean> =>
      (await stage.nsqd.get(`/schedule?name=${stage.topic}.tick`)).includes('"overlaps"')
    await until('a run is skipped', hasSkipped, PATIENT)
    assert.deepEqual(await stage.counts(), [1, 0, 0])
    assert.deepEqual(pick(await caller.find('report'), 'state'), ['waiting'])
    const begun = await stage.worker().seen('begin', 2)
    assert.deepEqual([begun[0]!['id'], begun[1]!['id']], ['report', 'report'])
  },

  async 'declares a rate for the whole queue, unless a scope is given'(stage) {
    const scopeWith = async (topic: string, settings: object): Promise<unknown> => {
      await stage.caller({ topic, settings }).find('declares the queue')
      const view = await stage.nsqd.get(`/topic/settings?topic=${topic}&channel=workers`)
      return (JSON.parse(view) as { settings: Record<string, unknown> }).settings['rate_scope']
    }
    assert.equal(await scopeWith(stage.topic, { rate: '10/h' }), 'cluster')
    assert.equal(await scopeWith(`${stage.topic}.n`, { rate: '10/h', rate_scope: 'node' }), 'node')
  },
}
