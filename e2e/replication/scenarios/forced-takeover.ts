import { setTimeout as sleep } from 'node:timers/promises'

import type { NatsLink } from '@tsq/cluster/nats'
import { seizeStream } from '@tsq/nsqd/testing'

import { timeUntil } from '../../cluster/time-until.ts'
import { connectToNats } from '../cluster.ts'
import type { Result, Scenario, ScenarioOptions } from '../scenario.ts'
import { underLoad, type LoadedCluster } from '../loaded-cluster.ts'

const TIMEOUT_MS = 60_000
/**
 * How long the node is suspended at most while another writer claims its stream. It writes too often for a claim to
 * succeed otherwise.
 */
const PAUSE_MS = 200

/**
 * Claims the replica stream of a live node, which is fenced on its next write. The claimant then goes silent, so a
 * third node adopts the stream. A message acknowledged after the takeover would be in no stream, and go missing.
 *
 * @param meanwhile what else happens at that moment.
 */
async function takeOverStream(
  load: LoadedCluster,
  { replicaStreams }: NatsLink,
  index: number,
  meanwhile?: () => Promise<void>,
): Promise<number> {
  const { cluster, consuming } = load
  const node = cluster.nodes[index]!
  const { home: streamName } = (await node.stats()).replication
  let happening: Promise<void> | undefined
  await timeUntil(`stream ${streamName} is taken over`, TIMEOUT_MS, async () => {
    node.pause()
    try {
      const view = (await replicaStreams.list()).find((one) => one.streamName === streamName)
      if (view?.hasLeader !== true) return false
      happening ??= meanwhile?.()
      const seized = seizeStream(replicaStreams, view.streamName, view.last)
      await Promise.race([seized, sleep(PAUSE_MS)])
      node.resume()
      return await seized
    } catch {
      // NATS does not respond while it elects a leader.
      return false
    } finally {
      node.resume()
    }
  })
  await happening
  const backMs = await load.untilNewStream(index, streamName, TIMEOUT_MS)
  // The messages that it held were delivered from the old stream, and must be redelivered.
  consuming.release()
  await load.acknowledges(index, TIMEOUT_MS)
  return backMs
}

async function run(options: ScenarioOptions): Promise<Result> {
  const { rounds, random } = options
  return underLoad(options, async (load) => {
    await using link = await connectToNats(load.cluster)
    for (let round = 1; round <= rounds; round++) {
      load.consuming.hold()
      await sleep(random.between(500, 2_000))
      const index = random.below(load.cluster.nodes.length)
      const backMs = await takeOverStream(load, link, index)
      await load.endRound(
        round,
        `stream of node ${index + 1} taken over, replaced after ${backMs} ms`,
      )
    }
    return { rounds, ...(await load.finish()) }
  })
}

const MAX_APART_MS = 20

async function runWithLeaderKilled(options: ScenarioOptions): Promise<Result> {
  const { rounds, random } = options
  return underLoad(options, async (load) => {
    await using link = await connectToNats(load.cluster)
    const { nats, nodes } = load.cluster
    for (let round = 1; round <= rounds; round++) {
      load.consuming.hold()
      await sleep(random.between(500, 2_000))
      const index = random.below(nodes.length)
      const { home: streamName } = (await nodes[index]!.stats()).replication
      const leader = await nats.leaderOf(`TSQ_${streamName}`)
      const apartMs = random.between(0, MAX_APART_MS)
      const backMs = await takeOverStream(load, link, index, async () => {
        await sleep(apartMs)
        await leader?.kill()
      })
      await nats.start()
      const text = `stream of node ${index + 1} taken over as its leader died, replaced after ${backMs} ms`
      await load.endRound(round, text)
    }
    return { rounds, ...(await load.finish()) }
  })
}

export const forcedTakeover: Scenario = {
  about:
    "a live node's stream is taken over: no message is lost, and the old stream acknowledges nothing more",
  rounds: 50,
  run,
}

export const takeoverLeaderLoss: Scenario = {
  about: "a forced takeover while the stream's NATS leader is killed",
  rounds: 20,
  run: runWithLeaderKilled,
}
