import { setTimeout as sleep } from 'node:timers/promises'

import type { Random } from '@tsq/testing'
import type { ReplicatedNode } from '@tsq/testing/cluster'

import { timeUntil } from '../../cluster/time-until.ts'
import { Backlog } from '../backlog.ts'
import type { Result, Scenario, ScenarioOptions } from '../scenario.ts'
import { underLoad, type LoadedCluster } from '../loaded-cluster.ts'

const TIMEOUT_MS = 60_000
const MIB = 1024 * 1024
const BODY_BYTES = 10_000
const CHANNEL = 'slow'
const STEPS = ['claimed', 'being restored', 'served'] as const

/** A node dies, and then the node that adopts its replica stream. */
async function run(options: ScenarioOptions): Promise<Result> {
  const { rounds, random, megabytes } = options
  return underLoad(options, async (load) => {
    const { cluster } = load
    // So that restoring the stream takes a while.
    const count = Math.ceil((megabytes * MIB) / BODY_BYTES / cluster.nodes.length)
    const backlogs = cluster.nodes.map(({ name }) => new Backlog(name, count, BODY_BYTES))
    for (const [index, backlog] of backlogs.entries()) {
      await cluster.createTopic(backlog.topic, [CHANNEL])
      await backlog.publish(cluster.addresses[index]!)
    }
    for (let round = 1; round <= rounds; round++) {
      const step = STEPS[round % STEPS.length]!
      const text = await killBoth(load, step, random)
      await load.endRound(round, text)
    }
    const numbers = await load.finish()
    for (const backlog of backlogs) {
      await backlog.consume(CHANNEL, cluster.addresses, TIMEOUT_MS)
    }
    return { rounds, ...numbers }
  })
}

async function killBoth(
  load: LoadedCluster,
  step: (typeof STEPS)[number],
  random: Random,
): Promise<string> {
  const { nodes } = load.cluster
  const victim = random.pick(nodes)
  const others = nodes.filter((node) => node !== victim)
  load.consuming.hold()
  await sleep(random.between(1_000, 3_000))
  const streamName = (await victim.replication())?.home ?? ''
  await victim.lose()
  load.consuming.release()
  let adopter: ReplicatedNode | undefined
  await timeUntil(`stream ${streamName} is ${step}`, TIMEOUT_MS, async () => {
    for (const node of others) if (await isAt(node, streamName, step)) adopter ??= node
    return adopter !== undefined
  })
  await sleep(random.between(0, 300))
  if (random.chance(0.5)) await adopter!.lose()
  else await adopter!.end('SIGKILL')
  await Promise.all(
    [victim, adopter!].map(async (node) => {
      await sleep(random.between(0, 5_000))
      await node.restart()
    }),
  )
  await load.allDelivered()
  return `${adopter!.name} died while the stream of ${victim.name} was ${step}`
}

async function isAt(
  node: ReplicatedNode,
  streamName: string,
  step: (typeof STEPS)[number],
): Promise<boolean> {
  const { output } = node
  if (step === 'claimed') return output.includes(`adopting its replica stream ${streamName}`)
  if (step === 'served') return output.includes(`adopted ${streamName}:`)
  return (await node.replication())?.adopted.some((one) => one.home === streamName) ?? false
}

export const adopterLoss: Scenario = {
  about: 'the adopter of a stream is killed at each step of the adoption: no message is lost',
  rounds: 20,
  megabytes: 60,
  run,
}
