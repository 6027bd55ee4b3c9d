// Checks the findings of `tsq status` against what the clients and the model saw.

import { findingsOf, namesTopic, statsOf } from '../../support/status.ts'
import { hasExpired } from '../model/limits.ts'
import type { Process } from '../system/process.ts'
import type { Simulation } from '../system/simulation.ts'

/** A backlog without consumers must be reported as a stall after this long. */
const STALL_MS = 16_000
/** No error may remain this long after everything was consumed. A loss stays one for an hour. */
const HEALED_MS = 60_000

function running({ machines }: Simulation): Process[] {
  return machines.flatMap(({ process }) => (process?.isRunning === true ? process : []))
}

function isNamed(process: Process, topic: string, ...codes: string[]): boolean {
  return findingsOf([process]).some((one) => codes.includes(one.code) && namesTopic(one, topic))
}

/** Runs whenever nsqd is idle. */
export function checkRefusalsNamed(sim: Simulation): void {
  for (const process of running(sim)) {
    for (const topic of process.refusedTopics) {
      if (!isNamed(process, topic, 'PUBLISHES_REFUSED'))
        sim.model.violate('a finding names each refusal', topic)
    }
    process.refusedTopics.clear()
  }
}

/** No consumer may be connected. */
export async function checkStallsNamed(sim: Simulation): Promise<void> {
  const waiting = running(sim)
    .flatMap((process) =>
      process.broker.list().flatMap((topic) =>
        [...topic.channels.values()].map((channel) => ({
          process,
          topic,
          channel,
          before: channel.stats(),
        })),
      ),
    )
    .filter(({ before }) => before.depth > 0)
  if (waiting.length > 0) await sim.advance(STALL_MS)
  for (const { process, topic, channel, before } of waiting) {
    const { depth, expiredCount } = channel.stats()
    if (depth === 0 || expiredCount > before.expiredCount || channel.isExiting) continue
    const flow = statsOf(process).flow!.find((one) => one.topic_name === topic.name)
    // A finding about dead letters names the topic that they came from.
    const isFound =
      isNamed(process, topic.name.split('.')[0]!, 'NO_CONSUMER', 'PAUSED', 'DEAD_LETTERS') ||
      isNamed(process, topic.name, 'NO_CONSUMER')
    if (isFound && flow?.stalls?.some((one) => one.channel === channel.name) === true) continue
    sim.model.violate('a finding names each stall', `${topic.name}/${channel.name}`)
  }
}

/** Everything must have been consumed. A process knows only of its own discards, so this covers the messages that it accepted. */
export function checkDiscardsNamed(sim: Simulation): void {
  const { model } = sim
  const [process] = running(sim)
  if (process === undefined) return
  for (const { topic, tracked } of model.channels) {
    const isDiscarded = [...tracked.values()].some(
      (one) =>
        one.isRequired &&
        one.attempts === 0 &&
        one.message.publishedMs > process.startedMs &&
        hasExpired(one, model),
    )
    if (isDiscarded && !isNamed(process, topic, 'MESSAGES_DISCARDED'))
      model.violate('a finding names each discard', topic)
  }
}

export async function checkNoErrorRemains(sim: Simulation): Promise<void> {
  const errors = () =>
    findingsOf(running(sim)).filter(
      ({ level, code }) => level === 'error' && code !== 'MESSAGES_LOST',
    )
  if (errors().length === 0) return
  await sim.advance(HEALED_MS)
  for (const { cause } of errors())
    sim.model.violate('no error remains once faults have healed', cause)
}
