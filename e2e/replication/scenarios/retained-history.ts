import { setTimeout as sleep } from 'node:timers/promises'

import { Consumer } from '@tsq/client'
import type { ReplicatedNode } from '@tsq/testing/cluster'

import { timeUntil } from '../../cluster/time-until.ts'
import { onCluster } from '../cluster.ts'
import { LONG_TIMEOUTS } from '../load.ts'
import type { Result, Scenario, ScenarioOptions } from '../scenario.ts'

const TOPIC = 'retained'
const SETTINGS = { retain_for: '7d', dedupe_by: 'json:/id' }
const PER_ROUND = 20
/** How much longer than `--adopt-after` a pause lasts at least. */
const EXTRA_MS = 7_000
const TIMEOUT_MS = 60_000

/**
 * A node stalls until another has adopted its stream. It keeps its history, and stores the retries of refused
 * publishes.
 */
async function run({ adoptAfterS, rounds, random, note }: ScenarioOptions): Promise<Result> {
  return onCluster(adoptAfterS, async (cluster) => {
    await cluster.createTopic(TOPIC, ['c'])
    for (const node of cluster.nodes) {
      await node.requestOk('PUT', `/topic/settings?topic=${TOPIC}`, JSON.stringify(SETTINGS))
    }
    const stored = new Map(cluster.nodes.map((node) => [node, new Set<string>()]))
    let count = 0
    let refused = 0
    const next = (): string => JSON.stringify({ id: ++count })
    for (let round = 1; round <= rounds; round++) {
      const node = random.pick(cluster.nodes)
      const known = stored.get(node)!
      for (let i = 0; i < PER_ROUND; i++) {
        const body = next()
        await publish(node, body)
        known.add(body)
      }
      const late = next()
      const others = cluster.nodes.filter((other) => other !== node)
      if (!(await pause(node, others, late, adoptAfterS * 1_000 + EXTRA_MS))) refused += 1
      const isRestarted = random.chance(0.5)
      if (isRestarted) {
        await node.end('SIGTERM')
        await node.restart()
      }
      await publish(node, late)
      known.add(late)
      await replay(node, `again-${round}`, known)
      note(`${node.name}${isRestarted ? ', restarted,' : ''} has all ${known.size} messages`)
    }
    return { rounds, messages: count, refused }
  })
}

/** Retries until the publish is acknowledged. */
async function publish(node: ReplicatedNode, body: string): Promise<void> {
  await timeUntil(`${node.name} acknowledges`, TIMEOUT_MS, () => isAccepted(node, body))
}

async function isAccepted(node: ReplicatedNode, body: string): Promise<boolean> {
  try {
    await node.postOk(`/pub?topic=${TOPIC}`, body)
    return true
  } catch {
    return false
  }
}

/** @returns whether it accepted the publishes sent during the stall. */
async function pause(
  node: ReplicatedNode,
  others: readonly ReplicatedNode[],
  body: string,
  pausedMs: number,
): Promise<boolean> {
  const before = await node.replication()
  node.pause()
  const outcome = isAccepted(node, body)
  await sleep(pausedMs)
  await timeUntil(`the stream of ${node.name} is adopted`, TIMEOUT_MS, () =>
    others.some((other) => other.output.includes(`adopted ${before?.home}:`)),
  )
  node.resume()
  await timeUntil(`${node.name} has a new stream`, TIMEOUT_MS, async () => {
    const now = await node.replication()
    return now?.state === 'open' && now.home !== before?.home
  })
  return outcome
}

/** Gets everything that the node has stored, from the beginning. */
async function replay(
  node: ReplicatedNode,
  channel: string,
  expected: ReadonlySet<string>,
): Promise<void> {
  const target = `topic=${TOPIC}&channel=${channel}`
  await node.postOk(`/channel/create?${target}&from=beginning`)
  const missing = new Set(expected)
  {
    const options = {
      topic: TOPIC,
      channel,
      nsqd: node.tcpAddress,
      maxInFlight: 100,
      ...LONG_TIMEOUTS,
    }
    await using consumer = new Consumer(options)
    consumer.run((message) => void missing.delete(message.text()))
    const what = `${node.name} delivers its history again`
    await timeUntil(what, TIMEOUT_MS, () => missing.size === 0)
  }
  await node.postOk(`/channel/delete?${target}`)
}

export const retainedHistory: Scenario = {
  about:
    'nsqd is paused until its stream is adopted: it keeps its history, and stores retries of refused publishes',
  rounds: 20,
  run,
}
