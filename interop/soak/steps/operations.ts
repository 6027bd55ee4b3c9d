// What operators do to a healthy cluster. Each must take effect, and nothing may run twice because of one.

import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'

import { until } from '@tsq/testing'

import { type Machine, PORTS } from '../../partitions/limping/site/site.ts'
import { TOPIC } from '../../partitions/topic.ts'
import { HTTP_WORKERS, WORKERS } from '../application/application.ts'
import type { Steps } from './faults.ts'
import { changeFilter } from './filters.ts'
import { log } from '../log.ts'
import { RECOVERY, type Stage } from '../stage.ts'
import { isOwed, type Job } from '../verdict/record.ts'

const PAUSE_MS = 10_000
/** Deliveries that were under way when a pause began have arrived by then. */
const UNDER_WAY_MS = 2_000

/** @param whileDown runs between the stop and the start. */
export async function restart(
  stage: Stage,
  machine: Machine,
  whileDown?: () => unknown,
): Promise<void> {
  log(`stopping ${machine.nsqd.name}`)
  stage.workload.publishAll()
  stage.disrupt(machine)
  await machine.nsqd.stop()
  log(`${machine.nsqd.name} has stopped`)
  try {
    await whileDown?.()
  } finally {
    machine.nsqd.start()
  }
  await stage.untilReady(machine)
}

export async function deployWorker({ application }: Stage, name: string): Promise<void> {
  const code = await application.stop(name, 'SIGTERM')
  application.startWorker(name)
  assert.equal(code, 0, `${name} has exited with ${code}`)
}

export async function returnDeadLetters(stage: Stage): Promise<void> {
  stage.application.returnsMs.push(performance.now())
  await stage.tsq('dead', 'return', 'jobs', 'workers', '--yes')
}

export const OPERATIONS: Steps = {
  async 'rolling-restart'(stage) {
    for (const machine of stage.site.machines) await restart(stage, machine)
  },

  async 'nats-restart'(stage) {
    for (const machine of stage.site.machines) {
      log(`restarting ${machine.nats.name}`)
      await machine.nats.stop()
      machine.nats.start()
      await stage.untilNatsIsHealthy(machine)
    }
  },

  async drain(stage, random) {
    const machine = random.pick(stage.site.machines)
    const { nsqd, host } = machine
    stage.disrupt(machine)
    await nsqd.stop(() => stage.tsq('drain', `${host}:${PORTS.http}`))
    await sleep(random.below(PAUSE_MS))
    nsqd.start()
  },

  async 'change-while-down'(stage, random) {
    const machine = random.pick(stage.site.machines)
    const topic = random.pick([TOPIC, 'jobs', 'mail'])
    const value = `${random.between(10, 59)}m`
    await restart(stage, machine, async () => {
      await stage.tsq('topic', 'set', '--yes', topic, `retain_for=${value}`)
    })
    const hasChange = async (): Promise<boolean> =>
      (await stage.site.request(machine, 'GET', `/topic/settings?topic=${topic}`)).text.includes(
        `"${value}"`,
      )
    await until(`${machine.nsqd.name} has the change`, hasChange, RECOVERY)
  },

  async resize(stage, random) {
    const count = `partitions=${random.between(3, 12)}`
    await stage.tsq('topic', 'set', '--max-pause=20s', TOPIC, count)
  },

  async pause(stage, random) {
    const queue = random.pick(['jobs', 'mail'])
    await stage.tsq('channel', 'pause', queue, 'workers')
    const fromMs = performance.now() + UNDER_WAY_MS
    await sleep(PAUSE_MS)
    const started = stage.application.jobs
      .filter(({ key }) => key.startsWith('mail') === (queue === 'mail'))
      .find(({ runs }) => runs.some(({ startMs }) => startMs > fromMs))
    await stage.tsq('channel', 'unpause', queue, 'workers')
    assert.ok(started === undefined, `${started?.id} has started during the pause`)
  },

  async backup(stage) {
    await stage.tsq('backup', 'cluster.tsqbackup')
    await stage.tsq('restore', '--dry-run', 'cluster.tsqbackup')
    rmSync('cluster.tsqbackup')
  },

  /** The other channels must not notice. */
  async 'spare-channel'(stage, random) {
    const topic = random.pick(['jobs', 'mail'])
    await stage.tsq('channel', 'copy', topic, 'workers', 'spare')
    await stage.tsq('channel', 'seek', topic, 'spare', 'beginning')
    await stage.tsq('channel', 'empty', topic, 'spare')
    await stage.tsq('channel', 'delete', topic, 'spare')
  },

  'change-filter': changeFilter,

  'return-dead-letters': returnDeadLetters,

  /** It comes too late for the jobs that are running. */
  async cancel({ application }) {
    const { calls, node, known } = application
    const next = (): Job | undefined => known.find((job) => isOwed(job) && calls.isCancellable(job))
    await until('a delayed job is far from due', () => next() !== undefined, RECOVERY)
    for (let job = next(); job !== undefined; job = next())
      assert.match(await calls.cancel(node, job), /^(cancelled|outbox)$/)
    for (const job of application.pending)
      if (job.kind === 'long' && job.runs.at(-1)?.endMs === Infinity) await calls.cancel(node, job)
  },

  async 'deploy-http-workers'({ application }) {
    for (const name of HTTP_WORKERS) {
      const code = await application.stop(name, 'SIGTERM')
      application.startHttpWorker(name)
      assert.equal(code, 0, `the worker ${name} has exited with ${code}`)
    }
  },

  'deploy-worker': (stage, random) => deployWorker(stage, random.pick(WORKERS)),
}
