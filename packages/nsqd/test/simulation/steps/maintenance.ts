// What operators do to replicated nodes. Messages may be delivered twice afterwards, but none may be lost.

import type { MemoryFiles } from '@tsq/broker'
import { importTopic, MemoryStreams, StreamLink } from '@tsq/cluster/testing'
import type { Random } from '@tsq/testing'
import { Timeline } from '@tsq/testing/simulation'

import { makeMessage } from '../model/message.ts'
import { type Flags, KILLED, type Machine } from '../system/machine.ts'
import { Process } from '../system/process.ts'
import { TOPICS } from '../system/settings.ts'
import type { Simulation } from '../system/simulation.ts'
import { isReplicated, type Operation, type Operations } from './operation.ts'

/** Too short for a takeover, and long enough for one even after a graceful shutdown. */
const ABSENCES_MS = [3_000, 50_000]
const RECOVERY_SECONDS = 120

interface Job {
  readonly machine: Machine
  readonly sim: Simulation
  readonly random: Random
  readonly number: number
}

export const MAINTENANCE: Operations = {
  'flags change for a while': maintenance(3, async (job) => {
    const [what, flags] = job.random.pick<[string, Flags]>([
      ['without replication', { nats: 'off' }],
      ['without replication and with --ack-after=memory', { nats: 'off', ackAfter: 'memory' }],
      ['on another NATS cluster', { nats: new MemoryStreams() }],
      ['with one replicated topic', { replicatedTopics: job.random.pick(TOPICS) }],
      ['with another node id', { nodeId: 100 + job.number }],
      ['with --ack-after=fsync', { ackAfter: 'fsync' }],
    ])
    const before = await restart(job, flags)
    const ms = await serve(job)
    return `${before}, runs ${what} for ${ms} ms, ${await restart(job, {})}`
  }),

  'a backup is restored': maintenance(2, async (job) => {
    const { machine, random, number } = job
    // Snapshots of running nodes, and backups of stopped ones.
    if (random.chance(0.3)) machine.backup ??= machine.files.afterKill()
    if (machine.backup === undefined)
      await restart(job, {}, 0, (files) => (machine.backup = files).afterKill())
    await serve(job, 'before')
    const restore = (): MemoryFiles => machine.backup!.afterKill()
    if (random.chance(0.5))
      return `${await restart(job, {}, random.pick(ABSENCES_MS), restore)} and starts from a backup`
    // Without NATS only another node id keeps it from reusing message ids.
    const before = await restart(job, { nats: 'off', nodeId: 100 + number }, 0, restore)
    const ms = await serve(job)
    return `${before}, runs a backup without replication for ${ms} ms, ${await restart(job, {})}`
  }),

  'a topic is imported': maintenance(1, async (job) => {
    const { machine, sim, random, number } = job
    const name = `imported${number}`
    const how = await restart(job, {}, random.pick(ABSENCES_MS), (files) =>
      importTopic(files, machine.nodeId, name, ['old']),
    )
    await recover(job)
    const { broker } = machine.process!
    if (broker.find(name)?.stats().depth !== 1)
      sim.model.violate('imported messages are kept', name)
    broker.delete(name)
    return `${how} and imports a topic`
  }),

  'a copy of a data path starts': maintenance(1, async ({ machine, sim, random, number }) => {
    const original = machine.process!
    const { streamName } = original.replication!
    const timeline = new Timeline()
    const copy = new Process({
      ...sim.settings,
      volume: { hasJournal: false, totalBytes: () => Infinity, onFull: () => undefined },
      maxLatencyMs: 0,
      nodeId: random.pick([machine.nodeId, 100 + number]),
      files: machine.files.afterKill(),
      timeline,
      wallMs: original.clock.wallMs(),
      seed: number,
      link: new StreamLink(sim.replicaStreams!),
      onBug: (text) => sim.model.violate('nsqd has no internal error', text),
    })
    for (let ms = 0; ms < 12_000; ms += 500) {
      await sim.advance(500)
      timeline.advance(500)
      copy.clock.run()
    }
    copy.die()
    if (original.replication!.streamName !== streamName) {
      sim.model.violate('a running node keeps its replica stream', `a copy took ${streamName}`)
    }
    return 'is copied, and the copy is started'
  }),
}

/** An operation that begins and ends with a fully replicated node, so that other steps may destroy its disk. */
function maintenance(weight: number, act: (job: Job) => Promise<string>): Operation {
  return {
    weight,
    appliesTo: isReplicated,
    run: async (sim, random, number) => {
      const machine = random.pick(sim.machines)
      if (machine.process === undefined) return undefined
      const job = { machine, sim, random, number }
      machine.process.disk.dieAfter(Infinity, 0)
      machine.crash = KILLED
      sim.replicaStreams!.lossRate = 0
      let what = ''
      await sim.whilePartitioned(machine, async () => {
        await recover(job)
        if (sim.model.violation === undefined) what = await act(job)
        await recover(job)
      })
      return `node ${machine.nodeId} ${what}`
    },
  }
}

async function restart(
  { machine, sim, random }: Job,
  flags: Flags,
  downMs = 0,
  change = (files: MemoryFiles) => files,
): Promise<string> {
  const isGraceful = random.chance(0.5)
  if (isGraceful) await sim.stop(machine.process!)
  machine.flags = flags
  sim.kill(machine, { ...KILLED, downMs })
  machine.files = change(machine.files)
  await sim.advance(downMs + 1_000)
  return `${isGraceful ? 'shuts down' : 'is killed'} for ${downMs} ms`
}

/** Publishes to each topic on the node, and lets it run. Returns for how long. */
async function serve({ machine, sim, random, number }: Job, phase = 'during'): Promise<number> {
  const producer = sim.clients[0]!
  producer.connection?.reset()
  await sim.settle()
  sim.connect(producer, machine.nodeId)
  for (const topic of TOPICS) {
    const options = { delayMs: random.pick([0, 0, 15_000]), hasHeaders: random.chance(0.2) }
    producer.publish([makeMessage(`${number}.${phase}.${topic}`, topic, 30, options)])
  }
  const ms = random.pick(ABSENCES_MS)
  await sim.advance(ms)
  return ms
}

async function recover({ machine, sim }: Job): Promise<void> {
  for (let seconds = 0; seconds < RECOVERY_SECONDS; seconds++) {
    await sim.advance(1_000)
    const { state, sinceOkMs, waitingBytes } = machine.process!.replication!
    if (state === 'open' && sinceOkMs! <= 1_000 && waitingBytes === 0) return
  }
  sim.model.violate('a node replicates again after maintenance', `node ${machine.nodeId} does not`)
}
