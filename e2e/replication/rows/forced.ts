import { setTimeout as sleep } from 'node:timers/promises'

import { seizeStream } from '@tsq/nsqd/testing'

import { timeUntil } from '../../cluster/time-until.ts'
import type { Result, Row, RowOptions } from '../row.ts'
import { onStage, type Stage } from '../stage.ts'

const PATIENCE_MS = 60_000
/**
 * How long the node is suspended at most while another writer claims its stream. It writes too often for a claim to
 * succeed otherwise.
 */
const STILL_MS = 200

/**
 * Claims the replica stream of a live node, which is fenced on its next write. The claimant then goes silent, so a
 * third node adopts the stream. A message acknowledged after the takeover would be in no stream, and go missing.
 *
 * @param meanwhile what else happens at that moment.
 */
async function takeHome(
  stage: Stage,
  place: number,
  meanwhile?: () => Promise<void>,
): Promise<number> {
  const { cluster, consuming } = stage
  const node = cluster.nodes[place]!
  const { home } = (await node.stats()).replication
  let happening: Promise<void> | undefined
  await timeUntil(`home ${home} is taken`, PATIENCE_MS, async () => {
    node.pause()
    try {
      const view = (await cluster.replicaStreams.list()).find((one) => one.streamName === home)
      if (view?.hasLeader !== true) return false
      happening ??= meanwhile?.()
      const seized = seizeStream(cluster.replicaStreams, view.streamName, view.last)
      await Promise.race([seized, sleep(STILL_MS)])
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
  const backMs = await stage.newHome(place, home, PATIENCE_MS)
  // The messages that it held were delivered from the old stream, and must be redelivered.
  consuming.release()
  await stage.acknowledges(place, PATIENCE_MS)
  return backMs
}

async function run(options: RowOptions): Promise<Result> {
  const { rounds, random } = options
  return onStage(options, async (stage) => {
    for (let round = 1; round <= rounds; round++) {
      stage.consuming.hold()
      await sleep(random.between(500, 2_000))
      const place = random.below(stage.cluster.nodes.length)
      const backMs = await takeHome(stage, place)
      await stage.endRound(round, `home of node ${place + 1} taken, a new one after ${backMs} ms`)
    }
    return { rounds, ...(await stage.finish()) }
  })
}

const MAX_APART_MS = 20

async function runWithLeaderKilled(options: RowOptions): Promise<Result> {
  const { rounds, random } = options
  return onStage(options, async (stage) => {
    const { nats, nodes } = stage.cluster
    for (let round = 1; round <= rounds; round++) {
      stage.consuming.hold()
      await sleep(random.between(500, 2_000))
      const place = random.below(nodes.length)
      const { home } = (await nodes[place]!.stats()).replication
      const leader = await nats.leaderOf(`TSQ_${home}`)
      const apartMs = random.between(0, MAX_APART_MS)
      const backMs = await takeHome(stage, place, async () => {
        await sleep(apartMs)
        await leader?.kill()
      })
      await nats.start()
      const text = `home of node ${place + 1} taken as its leader died, a new one after ${backMs} ms`
      await stage.endRound(round, text)
    }
    return { rounds, ...(await stage.finish()) }
  })
}

export const forced: Row = {
  about: "a living nsqd's home taken by force: nothing is missing, and no OK comes after that",
  rounds: 50,
  run,
}

export const replaced: Row = {
  about: 'the same as the NATS server that leads the home is killed',
  rounds: 20,
  run: runWithLeaderKilled,
}
