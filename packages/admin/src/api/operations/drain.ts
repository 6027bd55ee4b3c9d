// Retires a node: gives another node what only this one has, and then starts its drain.

import { isEphemeralName, isRecordTopic } from '@tsq/protocol'

import { readAs } from '../../responses/fields.ts'
import { DRAINING, INFO } from '../../responses/nodes.ts'
import { SETTINGS_COPY_STATE } from '../../responses/settings.ts'
import { type ChannelSnapshot, statsIn, type TopicSnapshot } from '../../responses/stats/index.ts'
import { SourceError } from '../../http/upstream-error.ts'
import { nodeNamed } from '../addresses.ts'
import { AdminError } from '../error.ts'
import type { OnNode, Operation } from '../operation.ts'
import { describeFailures, statsParams, targetParams } from '../transport.ts'
import type { Drained, DryRunOptions, TotalResult } from '../types.ts'
import { describeHoldings, holdingsOf } from './holdings.ts'
import { checkTakesSchedules, moveQueueSchedules } from './move-queue-schedules.ts'
import { type LocalSchedule, localSchedules, moveSchedule } from './move-schedules.ts'
import { summaryOf, unfinished } from './stats.ts'

const COPY = '/topic/settings/copy'

/** What to do after a failure that a plain repetition would meet again. */
const REMEDIES = new Map([
  ['UNAUTHORIZED', 'repeat the command as a user with "operate = true" who may manage its topics'],
  ['NOT_FOUND', "NSQ's nsqd cannot drain: move its producers away, and stop it once it is empty"],
])

type NodeState = OnNode<{
  readonly topics: readonly TopicSnapshot[]
  readonly schedules: readonly LocalSchedule[]
  /** Whether it can take over settings and schedules. */
  readonly isAble: boolean
  readonly isDraining: boolean
}>

/** One thing to move, with its name for the operator. Each can be repeated after a failure. */
interface Move {
  readonly what: string
  /** The node that gets it, if that is not the successor. */
  readonly to?: string
  /** Throws if the move would be refused, and changes nothing. */
  check?(successor: string): Promise<void>
  run(successor: string): Promise<void>
}

export async function drainNode(
  operation: Operation,
  given: string,
  { dryRun = false }: DryRunOptions,
): Promise<TotalResult<Drained>> {
  const all = await operation.allNodes()
  const address = nodeNamed(given, all)
  const states = await operation.each(all, (node) => stateOf(operation, node))
  const leaving = states.find(({ node }) => node === address)
  if (leaving === undefined) throw notAmong(operation, address, states)
  const others = states.filter((one) => one !== leaving)
  // What another draining node has is about to leave too.
  const staying = others.filter(({ isDraining }) => !isDraining)
  const successor = staying.find(({ isAble }) => isAble)?.node
  const { moves, leftBehind } = await plan(operation, leaving, staying)
  if (moves.length > 0) checkMovable(operation, address, successor, moves)

  const moved = moves.map(({ what, to = successor }) => `${what} to ${to}`)
  const pending = leaving.topics
    .map(summaryOf)
    .filter(({ name }) => !isRecordTopic(name))
    .map((one) => one.depth + unfinished(one.channels))
  let drained: Drained = { messages: pending.reduce((a, b) => a + b, 0), moved, leftBehind }
  const done: string[] = []
  const nodes = await operation.each([address], async () => {
    for (const move of moves) await move.check?.(successor!)
    if (dryRun) return drained
    for (const [i, move] of moves.entries()) {
      await move.run(successor!)
      done.push(moved[i]!)
    }
    const json = await operation.post(address, '/drain', {})
    drained = { ...drained, messages: readAs(DRAINING, json).messages_left }
    return drained
  })
  // The node itself tells discovery when it leaves empty. If it stops before that, discovery must
  // remember it, or its messages would be reported as not found.
  if (nodes.length > 0) return { ...operation.result(nodes), ...drained }
  const code = operation.failed.findLast(({ node }) => node === address)?.code ?? ''
  const message = [
    `failed on ${describeFailures(operation.failed)}`,
    ...(done.length > 0 ? [`already moved ${done.join(', ')}`] : []),
    REMEDIES.get(code) ?? `repeat the command to drain ${address}`,
  ].join('; ')
  throw new AdminError('INCOMPLETE', message, operation.result([]))
}

async function stateOf(operation: Operation, node: string): Promise<Omit<NodeState, 'node'>> {
  const { transport } = operation
  const info = readAs(
    INFO,
    await transport.request(node, { method: 'GET', path: '/info', params: {} }),
  )
  const stats = await transport.request(node, {
    method: 'GET',
    path: '/stats',
    params: statsParams(),
  })
  const { topics } = statsIn(stats)
  return {
    topics: (topics ?? []).filter(({ topic_name: name }) => !isEphemeralName(name)),
    schedules: info.features.includes('schedules') ? await localSchedules(operation, node) : [],
    isAble: info.features.includes('settings_copy'),
    isDraining: info.draining === true,
  }
}

function notAmong(operation: Operation, address: string, states: readonly NodeState[]): AdminError {
  const failure = operation.failed.find(({ node }) => node === address)
  if (failure !== undefined)
    return new AdminError('UNREACHABLE', describeFailures([failure]), operation.result([]))
  const known = states.map(({ node }) => node).join(', ')
  return new AdminError('NODE_NOT_FOUND', `${address} is not among the nodes: ${known}`)
}

/** A node that did not respond may have the same topic or schedule, which would then exist twice. */
function checkMovable(
  operation: Operation,
  address: string,
  successor: string | undefined,
  moves: readonly Move[],
): void {
  const silent = operation.failed.filter(({ kind }) => kind === 'nsqd')
  if (successor !== undefined && silent.length === 0) return
  const what = moves.map((move) => move.what).join(', ')
  const why = silent.length > 0 ? describeFailures(silent) : 'no other node can take over'
  const message = `cannot move ${what}: ${why}. To drain ${address} without moving anything, send it POST /drain or SIGUSR1`
  throw new AdminError(
    silent.length > 0 ? 'UNREACHABLE' : 'NOT_SUPPORTED',
    message,
    operation.result([]),
  )
}

async function plan(
  operation: Operation,
  { node, topics, schedules }: NodeState,
  others: readonly NodeState[],
): Promise<{ moves: Move[]; leftBehind: string[] }> {
  const moves: Move[] = []
  // These go last. A queue's declared schedules are among the node's, and have left its log by then.
  const ofQueues: Move[] = []
  const leftBehind: string[] = []
  for (const topic of topics) {
    const name = topic.topic_name
    // The partitions move by themselves, and an unlisted topic is only a copy of its settings.
    if (topic.unlisted === true || (topic.partitions?.length ?? 0) > 0) continue
    if (isRecordTopic(name)) {
      if (topic.replicated !== true && topic.channels.some(({ depth }) => depth > 0))
        leftBehind.push(`the finished records of topic ${name}`)
      continue
    }
    const elsewhere = others.flatMap((other) =>
      other.topics.filter((one) => one.topic_name === name && one.unlisted !== true),
    )
    const isShared = topic.replicated === true
    // A node creates a topic for dead letters when it needs one.
    const isImplied = name.endsWith('.dead') && topic.settings_fingerprint === undefined
    if (!isShared && !isImplied && elsewhere.length === 0)
      moves.push({ what: `topic ${name}`, run: (to) => copyTopic(operation, node, to, topic) })
    if (!isShared && topic.schedule_count !== undefined)
      ofQueues.push(scheduleMove(operation, node, name, others))
    const all = await holdingsOf(operation, node, topic)
    // A node that is listed for the topic keeps its own channels, pauses and settings.
    const isOnlyHere = (has: (other: TopicSnapshot) => boolean): boolean =>
      !isShared && elsewhere.length > 0 && !elsewhere.some(has)
    const left = describeHoldings([
      {
        ...all,
        hasSchedules: isShared && all.hasSchedules,
        channels: all.channels.filter((one) =>
          isOnlyHere((other) => channelIn(other, one) !== undefined),
        ),
        pauses: all.pauses.filter((one) =>
          isOnlyHere(
            (other) => (one === 'the topic' ? other : channelIn(other, one))?.paused === true,
          ),
        ),
        settings: all.settings.filter((one) =>
          isOnlyHere((other) => hashOf(other, one) === hashOf(topic, one)),
        ),
      },
    ])
    if (left.length > 0) leftBehind.push(`of topic ${name}: ${left.join(', ')}`)
  }
  for (const schedule of schedules) {
    const what = `schedule ${schedule.name}`
    const twins = others.filter((other) =>
      other.schedules.some(({ name }) => name === schedule.name),
    )
    if (!schedule.configured) {
      const hasTopic = topics.some(({ topic_name: name }) => name === schedule.topic)
      const twin = twins[0]?.node
      moves.push({
        what,
        check: (to) =>
          moveSchedule(operation, schedule, node, twin ?? to, twin !== undefined, true),
        run: async (to) => {
          // With --auto-create-topics=false, a schedule does not create its topic.
          if (hasTopic && twin === undefined)
            await operation.post(to, '/topic/create', { topic: schedule.topic })
          await moveSchedule(operation, schedule, node, twin ?? to, twin !== undefined)
        },
        ...(twin !== undefined && { to: twin }),
      })
    } else if (twins.length === 0) {
      leftBehind.push(
        `${what}: it is in this node's configuration file, so add it to another node's`,
      )
    }
  }
  return { moves: [...moves, ...ofQueues], leftBehind }
}

/** A queue's schedules go to a node that has the queue, and best to one that has some already. */
function scheduleMove(
  operation: Operation,
  from: string,
  topic: string,
  others: readonly NodeState[],
): Move {
  const having = others.flatMap(({ node, topics }) =>
    topics
      .filter((one) => one.topic_name === topic && one.unlisted !== true)
      .map(({ schedule_count: count }) => ({ node, count })),
  )
  const to = (having.find(({ count }) => count !== undefined) ?? having[0])?.node
  return {
    what: `the schedules of queue ${topic}`,
    run: (successor) => moveQueueSchedules(operation, topic, from, to ?? successor),
    ...(to !== undefined && { to, check: () => checkTakesSchedules(operation, topic, to) }),
  }
}

/** Copies a topic's settings, channels and pauses. Its messages stay, since the drain delivers them. */
async function copyTopic(
  operation: Operation,
  from: string,
  to: string,
  { topic_name: topic, channels, paused, settings_fingerprint: fingerprint }: TopicSnapshot,
): Promise<void> {
  const { transport } = operation
  const durable = channels.filter(({ channel_name: name }) => !isEphemeralName(name))
  const json =
    fingerprint === undefined
      ? { revision: 0, topic: {}, channels: {} }
      : await transport.request(from, { method: 'GET', path: COPY, params: { topic } })
  const { revision, damaged } = readAs(SETTINGS_COPY_STATE, json)
  if (damaged)
    throw new SourceError(
      `the settings of ${topic} are damaged`,
      from,
      200,
      undefined,
      'SETTINGS_DAMAGED',
    )
  const body = JSON.stringify({ revision, topic: json['topic'], channels: json['channels'] })
  await transport
    .request(to, { method: 'PUT', path: COPY, params: { topic }, body })
    .catch((error: unknown) => {
      if (!(error instanceof SourceError) || error.serverCode !== 'SETTINGS_KEPT') throw error
      operation.warnings.push(`${to} keeps its own settings for ${topic}, which are newer`)
    })
  const pause = (channel?: string): Promise<unknown> =>
    operation.post(to, channel === undefined ? '/topic/pause' : '/channel/pause', {
      ...targetParams(topic, channel),
      ...operation.scope(`pause-${topic}-${channel ?? ''}`),
    })
  if (paused) await pause()
  for (const { channel_name: channel, paused: isPaused } of durable) {
    await operation.post(to, '/channel/create', { topic, channel })
    if (isPaused) await pause(channel)
  }
  // Listed last, so that a repetition after a failure copies the topic again.
  await operation.post(to, '/topic/create', { topic })
}

function channelIn({ channels }: TopicSnapshot, name: string): ChannelSnapshot | undefined {
  return channels.find(({ channel_name: channel }) => channel === name)
}

function hashOf({ setting_hashes: hashes }: TopicSnapshot, setting: string): string | undefined {
  return hashes?.find((one) => one.startsWith(`${setting}=`))
}
