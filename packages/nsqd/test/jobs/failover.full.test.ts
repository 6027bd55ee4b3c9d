// Replacements and cancellations race with deliveries, while leaders die and the partition count changes.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { PublishFailure, whenStored } from '@tsq/broker'
import { type TopicName, withHeaders } from '@tsq/protocol'
import { SEED } from '@tsq/testing'

import { TOPIC } from '../cluster/simulation/clients.ts'
import { SimulatedCluster } from '../cluster/simulation/cluster.ts'
import type { SimulatedNode } from '../cluster/simulation/node.ts'
import { CHANNEL, leaderOf, subscribe } from '../cluster/support.ts'

const RUNS = Number(process.env['TSQ_MODEL_RUNS'] ?? 3)
/** Not due before the faults have ended. */
const LATE_MS = 120_000

interface Version {
  readonly isLate: boolean
  isDelivered: boolean
  mustArrive: boolean
  isRemoved: boolean
}

async function run(seed: number, results: Set<string>): Promise<void> {
  const cluster = new SimulatedCluster(seed)
  const { timeline, random } = cluster
  const sleep = (ms: number) =>
    new Promise<undefined>((resolve) => timeline.after(ms, () => resolve(undefined)))
  for (let i = 0; i < 3; i++) cluster.add()
  await timeline.until(() => cluster.listening.length === 3, 10_000)
  const values = {
    partitions: 2,
    dedupe_by: 'id',
    dedupe_for: '40s',
    dedupe_count: 5_000,
    track_ids: 'yes',
  }
  await cluster.change({ kind: 'set', values })
  await cluster.change({ kind: 'create', channel: CHANNEL })
  const versions: Version[] = []
  const violations: string[] = []
  const consume = (listening: SimulatedNode[]): unknown =>
    subscribe({ listening }, ({ id, respond }) => {
      if (versions[id]!.isRemoved) violations.push(`${id} is delivered after its removal`)
      versions[id]!.isDelivered = true
      timeline.after(random.below(300), () => respond('FIN'))
    })
  consume(cluster.listening)

  /** Retries on any node until there is a response. */
  async function send(message: Buffer, delayMs: number, cancels: boolean): Promise<string> {
    const attempt = async (): Promise<string> => {
      const publisher = random
        .pick(cluster.listening)
        .broker.topic(TOPIC as TopicName)
        .openPublisher()
      const { intake } = publisher
      const sent = cancels
        ? {
            from: intake.publishWithHeaders(message, 0, message.length, 0),
            result: () => 'cancelled',
          }
        : intake.replace(message, delayMs)
      await whenStored(intake, sent.from, publisher.endSequence)
      return sent.result()
    }
    for (;;) {
      const result = await Promise.race([attempt(), sleep(3_000)]).catch((error: unknown) => {
        if (!(error instanceof PublishFailure)) throw error
        return sleep(200)
      })
      if (result !== undefined) return result
    }
  }

  const load = { isOn: true }
  async function reschedule(id: string): Promise<void> {
    let last: Version | undefined
    while (load.isOn) {
      const cancels = random.chance(0.15)
      const delayMs = random.pick([0, 200, LATE_MS, LATE_MS])
      const version = {
        isLate: delayMs === LATE_MS,
        isDelivered: false,
        mustArrive: false,
        isRemoved: cancels,
      }
      const number = versions.push(version) - 1
      const headers = JSON.stringify({
        '##id': id,
        '##after': random.chance(0.3),
        [cancels ? '##cancel' : '##replace']: `${number}`,
      })
      const result = await send(
        withHeaders(Buffer.from(headers), Buffer.from(`{"id":${number}}`)),
        delayMs,
        cancels,
      )
      results.add(result)
      if (last !== undefined && result !== 'added') last.mustArrive = false
      // A message that was due may have been replaced on its way to a consumer.
      if (last?.isLate === true) last.isRemoved = true
      version.mustArrive = !cancels
      last = cancels ? undefined : version
      await sleep(random.below(600))
    }
  }
  const done = Promise.all(Array.from({ length: 8 }, (_, i) => reschedule(`job-${i}`)))

  for (let round = 0; round < 3; round++) {
    await timeline.pass(random.between(1_000, 3_000))
    if (round === 1) await cluster.change({ kind: 'set', values: { partitions: 3 } })
    const leader = leaderOf(cluster, random.below(2))!
    if (random.chance(0.8)) leader.kill()
    else await timeline.wait(leader.stop())
    await timeline.pass(9_000)
    const next = cluster.restart(leader)
    await timeline.until(() => next.isListening, 20_000)
    consume([next])
  }
  load.isOn = false
  await timeline.wait(done)
  await timeline.pass(LATE_MS + 10_000)
  const lost = versions.flatMap(({ mustArrive, isDelivered }, i) =>
    mustArrive && !isDelivered ? `${i} is lost` : [],
  )
  assert.deepEqual([...violations, ...lost], [], `seed ${seed}`)
}

test('only the last version of a job is delivered, through failovers and a resize', async () => {
  const results = new Set<string>()
  for (let i = 0; i < RUNS; i++) await run(SEED + i, results)
  assert.deepEqual([...results].toSorted(), ['added', 'cancelled', 'duplicate', 'replaced'])
})
