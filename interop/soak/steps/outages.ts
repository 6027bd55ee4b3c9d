// More than one machine loses its power.

import { setTimeout as sleep } from 'node:timers/promises'

import type { Repair } from '../../partitions/limping/site/network.ts'
import type { Machine } from '../../partitions/limping/site/site.ts'
import { LIMIT_MS, seconds } from '../../partitions/limping/verdict/judge.ts'
import { log } from '../log.ts'
import type { Stage } from '../stage.ts'
import { alarmsIn } from '../verdict/status.ts'
import {
  asFault,
  BRIEF_MS,
  cutPower,
  diagnose,
  drawRoles,
  LASTING_MS,
  type Step,
  type Steps,
} from './faults.ts'

/** Its NATS server has started by then, and its nsqd has not. */
const CATCHING_UP_MS = 1_000

function cutPowerOf(stage: Stage, machine: Machine): Promise<Repair> {
  return stage.loseUnsynced(machine, () => cutPower(machine))
}

/** One machine stops and returns, and another stops after `wait`. */
function secondStop(wait: (stage: Stage) => Promise<unknown>): Step {
  return (stage, random) =>
    asFault(stage, {}, async () => {
      const { faulty, peer, third } = drawRoles(stage, random)
      const startFirst = await cutPowerOf(stage, peer)
      stage.workload.publishAll()
      await sleep(LIMIT_MS)
      await startFirst()
      await wait(stage)
      const startSecond = await cutPowerOf(stage, faulty)
      stage.workload.publishAll()
      await sleep(random.between(...LASTING_MS))
      await diagnose(stage, [faulty], [third], { isDue: true })
      await startSecond()
    })
}

/** The machines that return must be ready within the limit, and every key's limit counts from then. */
function outage(returning: 2 | 3): Step {
  return (stage, random) =>
    asFault(stage, {}, async () => {
      const { faulty, peer, third } = drawRoles(stage, random)
      const machines = [peer, third, faulty]
      const down = { startMs: performance.now(), endMs: Infinity, leavesOneDown: returning === 2 }
      stage.outages.push(down)
      const starts = await Promise.all(machines.map((one) => cutPowerOf(stage, one)))
      stage.workload.publishAll()
      const [status] = await Promise.all([stage.status(), sleep(random.between(...BRIEF_MS))])
      if (alarmsIn(status).length === 0) stage.note('status', 'no alarm while all were down')

      await Promise.all(starts.slice(0, returning).map((start) => start()))
      const startedMs = performance.now()
      for (const machine of machines.slice(0, returning)) await stage.untilReady(machine)
      down.endMs = performance.now()
      const text = `${returning} machines are ready after ${seconds(down.endMs - startedMs)} s`
      log(text)
      if (down.endMs - startedMs > LIMIT_MS) stage.note('progress', text)
      if (!down.leavesOneDown) return

      await sleep(random.between(...LASTING_MS))
      await diagnose(stage, [faulty], [peer, third], { isDue: true })
      await starts.at(-1)!()
    })
}

export const SECOND_STOPS: Steps = {
  'second:catching-up': secondStop(() => sleep(CATCHING_UP_MS)),
  'second:ok-to-stop': secondStop((stage) => stage.untilOkToStop()),
}

export const OUTAGES: Steps = { 'outage:all-return': outage(3), 'outage:two-return': outage(2) }
