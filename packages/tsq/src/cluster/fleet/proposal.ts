// What a takeover would do to a fleet, and what would go wrong. See docs/dev/deployment.md#taking-over-a-fleet.

import { listed } from '@tsq/admin'
import { formatToml } from '@tsq/daemon'
import { hostChannel, type NsqdOptions, nsqdOptions } from '@tsq/nsqd'
import { formatSize, isEphemeralName } from '@tsq/protocol'

import { EXTRA_FILE } from '../configs.ts'
import {
  type FleetNames,
  type Machine,
  type NodePorts,
  parseHost,
  type Plan,
  PORTS,
} from '../plan.ts'
import { type CarriedAccess, carryAccess } from './access.ts'
import { FILE_KEYS, isUsablePath, PLAIN_WORD } from './files.ts'
import { carryOptions } from './options.ts'
import type { SurveyedNode } from './survey.ts'

/** Only root may listen below this port. */
const FIRST_USER_PORT = 1024
const NATS_PORTS = [PORTS.nats, PORTS.route, PORTS.monitor]
/** Leaves ids for the machines that are added later. */
const MAX_KEPT_NODE_ID = 900

export interface Proposal extends Pick<CarriedAccess, 'users' | 'gossipKeys'> {
  readonly plan: Plan
  /** For `nsqd.extra.cfg`. */
  readonly sharedOptions: Readonly<Record<string, unknown>>
  readonly lines: readonly string[]
  /** What the operator should know. */
  readonly cautions: readonly string[]
  /** What must be corrected first. */
  readonly problems: readonly string[]
}

/**
 * @param nodes in the order of the plan's machines.
 * @param replicated the value of `--replicated-topics`.
 */
export function propose(empty: Plan, nodes: readonly SurveyedNode[], replicated: string): Proposal {
  const { fleet, users, gossipKeys, ...access } = carryAccess(nodes)
  const carried = carryOptions({ ...empty, fleet }, nodes)
  const names = namesOf(nodes, matcherOf(replicated))
  const ids = nodes.map(({ options }) => options.nodeId)
  const keepsIds =
    new Set(ids).size === ids.length && ids.every((id) => id > 0 && id <= MAX_KEPT_NODE_ID)
  const machines = empty.machines.map((machine, i): Machine => {
    const { unit, user, groups, dataPath, broadcastAddress } = nodes[i]!
    return {
      ...machine,
      ...(keepsIds && { nodeId: ids[i]! }),
      kept: {
        broadcastAddress,
        options: formatToml(carried.own[i]!).trim(),
      },
      former: { unit, user, groups, dataPath },
    }
  })
  const { takeover, hostChannels } = names
  const lists: readonly (readonly [string, readonly string[]])[] = [
    ['Replicated topics', names.replicated],
    ['Local topics', takeover.topics.filter((topic) => !names.replicated.includes(topic))],
    ['Channels for all nodes', takeover.channels.map((one) => one.join('/'))],
    ['Channels that stay on their hosts', hostChannels],
    ['Paused on all nodes', takeover.paused.map((one) => one.join('/'))],
    ['Options that are kept', [...Object.keys(carried.shared), ...carried.differing]],
    ["Options that the cluster's configuration replaces", carried.replaced],
  ]
  return {
    plan: { ...empty, machines, isOpen: true, fleet, takeover },
    users,
    gossipKeys,
    sharedOptions: {
      ...carried.shared,
      replicated_topics: replicated,
      ...(hostChannels.length > 0 && { host_channels: hostChannels }),
    },
    lines: [
      ...nodes.map(
        ({ host, version, dataPath, dataBytes }, i) =>
          `${host}: nsqd ${version} is restarted once as tsq's node ${machines[i]!.nodeId}, with the messages in its memory and its ${formatSize(dataBytes)} in ${dataPath}${machines[i]!.nats === undefined ? '' : '. The machine also gets a NATS server'}.`,
      ),
      ...lists.flatMap(([label, list]) =>
        list.length === 0 ? [] : `${label}: ${list.join(', ')}.`,
      ),
      ...access.lines,
    ],
    cautions: [
      ...names.cautions,
      ...access.cautions,
      ...nodes.flatMap(({ host, warnings }) => warnings.map((text) => `${host}: ${text}`)),
      ...carried.differing.map(
        (key) =>
          `the nodes differ in ${key}. Each keeps its value, and a new machine gets ${key === 'nsqlookupd_tcp_addresses' ? 'all that it can reach' : 'the default'}`,
      ),
    ],
    problems: [
      ...access.problems,
      ...nodes.flatMap((node, i) => machineProblems(node, machines[i]!, fleet.ports)),
      ...names.problems,
    ],
  }
}

/** As nsqd reads `--replicated-topics`. */
function matcherOf(patterns: string): (topic: string) => boolean {
  const alternatives = patterns.split(',').map((one) =>
    one
      .trim()
      .replaceAll(/[^\w*-]/g, String.raw`\$&`)
      .replaceAll('*', '.*'),
  )
  const pattern = new RegExp(`^(?:${alternatives.join('|')})$`)
  return (topic) => pattern.test(topic)
}

function machineProblems(node: SurveyedNode, { nats }: Machine, ports: NodePorts): string[] {
  const { options, dataPath, dataBytes, freeBytes, broadcastAddress, user } = node
  const problems: string[] = []
  if (user !== 'root' && Math.min(...Object.values(ports)) < FIRST_USER_PORT)
    problems.push(
      `tsq's unit lets only root listen below port ${FIRST_USER_PORT}; move nsqd to a higher one`,
    )
  for (const [name, { key }] of Object.entries(nsqdOptions)) {
    const file = FILE_KEYS.includes(key) ? (options[name as keyof NsqdOptions] as string) : ''
    if (file !== '' && !isUsablePath(file))
      problems.push(`tsq's unit cannot use ${file}, its ${key}; move it, as to /etc/ssl/nsqd`)
  }
  for (const file of node.clusterFiles)
    problems.push(
      `the cluster needs the name ${file} for a file of its own; rename the present one`,
    )
  if (node.certificateProblem !== undefined) problems.push(node.certificateProblem)
  if (parseHost(broadcastAddress) === undefined)
    problems.push(`the other machines cannot reach its broadcast address, ${broadcastAddress}`)
  if (!isUsablePath(dataPath))
    problems.push(`tsq's unit cannot use the data path ${dataPath}; move it, as to /var/lib/nsqd`)
  if (node.hasDynamicUser || user === 'UNKNOWN' || !PLAIN_WORD.test(user))
    problems.push('nsqd must run as a permanent user, who keeps owning its data')
  if (node.unit !== 'nsqd' && node.dependents.length > 0) {
    problems.push(
      `${node.unit} is replaced by the unit nsqd, so ${listed(node.dependents)} must no longer require it`,
    )
  }
  // NSQ writes its memory to disk as it stops, and the import copies that too.
  const neededBytes = dataBytes + 2 * node.memoryBytes
  if (!(freeBytes > neededBytes)) {
    problems.push(
      `the stop and the import write up to ${formatSize(neededBytes)}, and ${dataPath} has ${formatSize(freeBytes)} free`,
    )
  }
  const gossip = options.gossipAddress === '' ? [ports.gossip] : []
  const taken = [...gossip, ...(nats === undefined ? [] : NATS_PORTS)].filter((port) =>
    node.listeningPorts.includes(port),
  )
  if (taken.length > 0)
    problems.push(
      `the cluster needs the port ${listed(taken.map(String))}, which is in use; move the program that has it`,
    )
  return problems.map((text) => `${node.host}: ${text}`)
}

interface Names extends Pick<Proposal, 'cautions' | 'problems'> {
  readonly takeover: FleetNames
  readonly replicated: readonly string[]
  /** For `--host-channel`. */
  readonly hostChannels: readonly string[]
}

function namesOf(nodes: readonly SurveyedNode[], isReplicated: (topic: string) => boolean): Names {
  const found = nodes.flatMap(({ host, broadcastAddress, topics }) =>
    topics.map((one) => ({ host, broadcastAddress, ...one })),
  )
  const byTopic = Map.groupBy(
    found.filter((one) => !isEphemeralName(one.topic_name)),
    (one) => one.topic_name,
  )
  const channels: [string, string][] = []
  const hostChannels = new Set(nodes.flatMap(({ options }) => options.hostChannels))
  const given = new Set(Array.from(hostChannels, (entry) => entry.split('@')[0]))
  const paused: string[][] = []
  const [cautions, problems]: [string[], string[]] = [[], []]
  for (const [topic, holders] of byTopic) {
    if (holders.every((one) => one.paused === true)) paused.push([topic])
    const all = holders.flatMap(({ host, broadcastAddress, channels: some }) =>
      (some ?? []).map((one) => ({ host, broadcastAddress, ...one })),
    )
    for (const [channel, copies] of Map.groupBy(all, (one) => one.channel_name)) {
      if (isEphemeralName(channel)) continue
      const name = `${topic}/${channel}`
      const read = copies.filter(({ clients }) => (clients?.length ?? 0) > 0)
      // nsqlookupd gives a host's own channel to any node that gets the topic later, where nobody reads it.
      const hosts = (read.length > 0 ? read : copies).map(({ host }) => host)
      const isOwn = copies.length < holders.length || given.has(name)
      if (!isOwn) channels.push([topic, channel])
      else if (hosts.length === 1) {
        for (const one of copies)
          hostChannels.add(hostChannel(topic, channel, one.broadcastAddress))
      } else if (!given.has(name) && !isReplicated(topic)) {
        cautions.push(
          `${name} is only on ${listed(copies.map(({ host }) => host))}, but a new machine will get it too. If it belongs to those hosts, add it to host_channels in ${EXTRA_FILE} afterwards`,
        )
      }
      if (isOwn && isReplicated(topic)) {
        problems.push(
          `${name} is only on ${listed(copies.map(({ host }) => host))}. A channel of a replicated topic reads the whole topic, and not only its host's messages. Give the channel one name on all nodes, or keep ${topic} local by leaving it out of --replicate`,
        )
      } else if (hosts.length < copies.length) {
        cautions.push(
          `${name} has consumers only on ${listed(hosts)}, ${isReplicated(topic) ? `which will get the whole topic, including the other nodes' backlog. To keep it on each host, leave ${topic} out of --replicate` : 'so its messages pile up on the other nodes'}`,
        )
      }
      const agents = read.flatMap(({ clients }) => clients!.map((one) => one.user_agent ?? ''))
      if (isReplicated(topic) && agents.some((agent) => agent.startsWith('nsq_to_file/'))) {
        cautions.push(
          `nsq_to_file reads ${name} in batches, so order_by would starve it. Before you order ${topic}, run: tsq channel set ${topic} ${channel} order_by=off`,
        )
      }
      const isPaused = copies.every((one) => one.paused === true)
      if (isPaused && !isOwn) paused.push([topic, channel])
      if (isReplicated(topic) && !isOwn && (isPaused || read.length === 0)) {
        cautions.push(
          `${name} ${isPaused ? 'is paused' : 'has no consumer now'}. Its backlog is kept in NATS too, so allow for it in --disk`,
        )
      }
      const deferred = copies.reduce((sum, one) => sum + one.deferred_count, 0)
      if (deferred > 0)
        cautions.push(
          `${name} has ${deferred} deferred messages, which NSQ makes due at once when it stops`,
        )
    }
  }
  const topics = [...byTopic.keys()].toSorted()
  const replicated = topics.filter(isReplicated)
  if (replicated.length === 0) cautions.push('--replicate matches none of the present topics')
  return {
    takeover: { topics, channels, paused },
    replicated,
    hostChannels: [...hostChannels],
    cautions,
    problems,
  }
}
