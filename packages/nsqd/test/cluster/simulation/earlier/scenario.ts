// One random scenario: a topic is partitioned without a conversion while every node has a backlog of it, and its consumer
// is ready on only one node during a few faults. The backlogs move into the shards meanwhile.

import type { ChannelName } from '@tsq/protocol'

import { ACTIONS } from '../actions/index.ts'
import { TOPIC } from '../clients.ts'
import { SimulatedCluster } from '../cluster.ts'
import type { SimulatedNode } from '../node.ts'
import { subscribeAtOneAddress, subscribeWithOneReady } from '../remote/subscriptions.ts'
import { partitionWithoutMoving } from './without-moving.ts'

const CHANNEL = 'billing' as ChannelName
const FAULTS = ['kill', 'replace', 'stop', 'stall', 'cut', 'cutDirect', 'isolate', 'resetDirect']
const FAULT_COUNT = 2
const RECOVERY_MS = 180_000

interface Message {
  /** The node that took it, or `partitions`. A key is ordered only among messages of one origin. */
  readonly origin: string
  readonly key: number
  isSettled: boolean
}

export async function runEarlierMessages(
  seed: number,
): Promise<{ violations: readonly string[]; acked: number }> {
  const cluster = await SimulatedCluster.justUpgraded(seed)
  const { random, timeline, history } = cluster
  const messages: Message[] = []
  await cluster.change({ kind: 'set', values: { order_by: 'json:/key' } })
  await cluster.change({ kind: 'create', channel: CHANNEL })
  await timeline.pass(1_000)
  for (const node of cluster.nodes) await publish(cluster, node, node.name, messages)
  await partitionWithoutMoving(cluster, random.between(1, 3))
  await publish(cluster, random.pick(cluster.nodes), 'partitions', messages)
  // A whole backlog must then be restored from the lost node's stream.
  if (random.chance(0.3)) ACTIONS['replace']!(cluster, random.pick(cluster.nodes), 1_000)

  consume(cluster, messages)
  for (let i = 0; i < FAULT_COUNT; i++) {
    await timeline.pass(random.pick([300, 1_500, 4_000]))
    cluster.holdsMoves &&= random.chance(0.5)
    const running = cluster.listening.filter(({ isStopping }) => !isStopping)
    if (running.length === 0) continue
    ACTIONS[random.pick(FAULTS)]!(
      cluster,
      random.pick(running),
      random.pick([1_000, 5_500, 40_000]),
    )
  }
  cluster.holdsMoves = false
  const waiting = () => messages.flatMap(({ isSettled }, number) => (isSettled ? [] : number))
  const isOver = () => history.violations.length > 0 || waiting().length === 0
  if (!(await timeline.until(isOver, RECOVERY_MS)))
    history.violations.push(`never delivered: ${waiting().slice(0, 5).join(', ')}`)
  return { violations: history.violations, acked: messages.length }
}

async function publish(
  { random, timeline, history }: SimulatedCluster,
  node: SimulatedNode,
  origin: string,
  messages: Message[],
): Promise<void> {
  let open = random.between(5, 25)
  const connection = node.connect({ onOk: () => (open -= 1), onClosed: () => undefined })
  for (let i = 0; i < open; i++) {
    const key = random.below(3)
    connection.send(`PUB ${TOPIC}\n`, JSON.stringify({ number: messages.length, key }))
    messages.push({ origin, key, isSettled: false })
  }
  if (!(await timeline.until(() => open === 0, 10_000)))
    history.violations.push(`${node.name} takes no publishes`)
  connection.destroy()
}

/** The subscription checks the RDY count. */
function consume(cluster: SimulatedCluster, messages: readonly Message[]): void {
  const { random, timeline, history } = cluster
  const subscribe = random.pick([subscribeAtOneAddress, subscribeWithOneReady])
  subscribe(cluster, `${TOPIC} ${CHANNEL}`, (_, send) => ({
    onMessage: (id, body) => {
      const { number } = JSON.parse(body) as { number: number }
      const message = messages[number]!
      const first = messages.findIndex(
        ({ origin, key, isSettled }) =>
          origin === message.origin && key === message.key && !isSettled,
      )
      if (first !== -1 && first < number)
        history.violations.push(`out of order: ${number} before ${first}`)
      timeline.after(random.pick([1, 20, 300, 1_000]), () => {
        const isRequeued = random.chance(0.05)
        message.isSettled ||= !isRequeued
        send(isRequeued ? `REQ ${id} ${random.pick([0, 200])}\n` : `FIN ${id}\n`)
      })
    },
  }))
}
