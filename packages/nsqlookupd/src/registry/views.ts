// The registry as the HTTP API shows it. The JSON is built from parts that are JSON already: what /lookup says
// about a node never changes, and /debug has numbers beyond 2^53.

import { goJson } from '@tsq/daemon'

import { NO_TOMBSTONE, type RegisteredNode, type TopicRecord } from './records.ts'
import type { Registry } from './registry.ts'

/** Hot: every consumer polls it, so it touches only the topic's nodes. Undefined for an unknown topic. */
export function lookupJson(registry: Registry, topicName: string): string | undefined {
  const topic = registry.topic(topicName)
  if (topic === undefined) return undefined
  let producers = ''
  for (const node of topic.nodes) {
    if (!registry.isActive(node) || registry.isTombstoned(topic.tombstonedAt(node))) continue
    producers += `${producers === '' ? '' : ','}{${node.jsonFields}}`
  }
  return `{"channels":${goJson(channelNames(topic))},"producers":[${producers}]}`
}

export function topicNames(registry: Registry): string[] {
  return registry.topics().map(({ name }) => name)
}

export function channelNames(topic: TopicRecord): string[] {
  return [...topic.channels.keys()].toSorted()
}

/** Every active node with its topics, by name, and which of them are tombstoned. */
export function nodesJson(registry: Registry, onlyTopic?: string): string {
  return `{"producers":[${registeredNodes(registry, undefined, onlyTopic).join(',')}]}`
}

/**
 * The entries of `/nodes` as JSON texts.
 *
 * @param isLeftOut selects nodes to omit.
 * @param onlyTopic omits each node's other topics, so that a call about one topic does not cost as much as all.
 */
export function registeredNodes(
  registry: Registry,
  isLeftOut?: (node: RegisteredNode) => boolean,
  onlyTopic?: string,
): string[] {
  const topics =
    onlyTopic === undefined ? registry.topics() : [registry.topic(onlyTopic) ?? []].flat()
  const names = topics.map(({ name }) => goJson(name))
  const indexes = new Map(topics.map((topic, index) => [topic, index]))
  const producers: string[] = []
  // Node by node: building the lists of all nodes at once would take most of the time (bench/lookup.ts).
  for (const node of registry.nodes) {
    if (!registry.isActive(node) || isLeftOut?.(node) === true) continue
    const carried =
      onlyTopic === undefined ? node.topics() : topics.filter(({ nodes }) => nodes.has(node))
    const own = Uint32Array.from(carried, (topic) => indexes.get(topic)!).toSorted()
    const tombstones = Array.from(own, (index) =>
      registry.isTombstoned(topics[index]!.tombstonedAt(node)),
    )
    const ownNames = Array.from(own, (index) => names[index]!)
    producers.push(
      `{${node.jsonFields},"tombstones":[${tombstones.join(',')}],"topics":[${ownNames.join(',')}]}`,
    )
  }
  return producers
}

/**
 * Everything in the registry: `category:key:subkey` with the nodes registered there. Names without nodes are left
 * out.
 */
export function debugJson(registry: Registry): string {
  const keys: string[] = []
  const add = (key: string, entries: readonly string[]): void => {
    if (entries.length > 0) keys.push(`${goJson(key)}:[${entries.join(',')}]`)
  }
  add(
    'client::',
    Array.from(registry.nodes, (node) => debugEntry(registry, node, NO_TOMBSTONE)),
  )
  for (const topic of registry.topics()) {
    add(
      `topic:${topic.name}:`,
      Array.from(topic.nodes, (node) => debugEntry(registry, node, topic.tombstonedAt(node))),
    )
    for (const name of channelNames(topic)) {
      const nodes = topic.channels.get(name) ?? []
      add(
        `channel:${topic.name}:${name}`,
        Array.from(nodes, (node) => debugEntry(registry, node, NO_TOMBSTONE)),
      )
    }
  }
  return `{${keys.join(',')}}`
}

// Keys in alphabetical order, like nsqlookupd 1.3.0.
function debugEntry(registry: Registry, node: RegisteredNode, tombstonedAt: number): string {
  const { identity } = node
  const isTombstoned = tombstonedAt !== NO_TOMBSTONE
  const about = goJson({
    broadcast_address: identity.broadcastAddress,
    hostname: identity.hostname,
    http_port: identity.httpPort,
    id: identity.remoteAddress,
  })
  const more = goJson({
    topology_region: identity.topologyRegion,
    topology_zone: identity.topologyZone,
    version: identity.version,
  })
  const times =
    `"last_update":${unixNs(registry, node.lastUpdate)},"tcp_port":${identity.tcpPort},` +
    `"tombstoned":${isTombstoned},"tombstoned_at":${isTombstoned ? unixNs(registry, tombstonedAt) : 0}`
  return `${about.slice(0, -1)},${times},${more.slice(1)}`
}

function unixNs(registry: Registry, moment: number): string {
  const micros = Math.round((registry.clock.timeOrigin + moment) * 1_000)
  return `${micros}000`
}
