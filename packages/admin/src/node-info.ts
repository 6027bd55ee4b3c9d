// An nsqd as nsqlookupd describes it, or as it describes itself.

import { hostPort } from '@tsq/daemon'

import { readAs } from './responses/fields.ts'
import { INFO, NODES, type RegisteredNodeBody } from './responses/nodes.ts'
import { type Json, ShapeError } from './shapes.ts'

/** A registered nsqd, with the field names of nsqadmin's JSON. */
export interface NodeInfo {
  /** One `<nsqlookupd>/<address the node connected from>` each; null without nsqlookupd. */
  readonly remote_addresses: readonly string[] | null
  readonly remote_address: string
  readonly hostname: string
  readonly broadcast_address: string
  readonly tcp_port: number
  readonly http_port: number
  readonly version: string
  readonly topology_zone?: string
  readonly topology_region?: string
  readonly topics: readonly { readonly topic: string; readonly tombstoned: boolean }[] | null
  /** Whether another node of the cluster is newer. */
  readonly out_of_date: boolean
}

/** Where a node is reached over HTTP; nsqadmin's pages use it as the node's name. */
export function httpAddressOf(node: Pick<NodeInfo, 'broadcast_address' | 'http_port'>): string {
  return hostPort(node.broadcast_address, node.http_port)
}

/** Where a node is reached by clients. */
export function tcpAddressOf(node: Pick<NodeInfo, 'broadcast_address' | 'tcp_port'>): string {
  return hostPort(node.broadcast_address, node.tcp_port)
}

const SEMVER =
  /^v?(\d{1,9})\.(\d{1,9})\.(\d{1,9})(?:-([0-9A-Za-z.-]{1,32}))?(?:\+[0-9A-Za-z.-]{1,32})?$/
const HOST = /^[\w.:%-]{1,255}$/
const HOST_AND_PORT = /^[\w.:%[\]-]{1,300}$/
/** A zone or region name. */
const LABEL = /^[\w.:/-]{1,64}$/

/** What an nsqlookupd lists. */
export interface RegisteredNodes {
  readonly nodes: readonly NodeInfo[]
  /** How many entries aren't a valid nsqd. Anyone can register anything, and it must not hide the rest. */
  readonly leftOut: number
}

/** Reads the response of `/nodes` or `/lookup`. @throws {ShapeError} */
export function registeredNodesIn(json: Json, lookupd: string): RegisteredNodes {
  return registeredNodesOf(readAs(NODES, json).producers, lookupd)
}

export function registeredNodesOf(
  producers: readonly (RegisteredNodeBody | undefined)[],
  lookupd: string,
): RegisteredNodes {
  const nodes = producers.flatMap((node) =>
    node === undefined || addressProblem(node) !== undefined ? [] : registeredNode(node, lookupd),
  )
  return { nodes, leftOut: producers.length - nodes.length }
}

function registeredNode(node: RegisteredNodeBody, lookupd: string): NodeInfo {
  const remote = ifMatching(node.remote_address, HOST_AND_PORT)
  const topics = (node.topics ?? [])
    .flatMap((topic, i) =>
      topic === undefined ? [] : [{ topic, tombstoned: node.tombstones?.[i] === true }],
    )
    .toSorted((a, b) => compareText(a.topic, b.topic))
  return {
    ...identityOf(node),
    remote_addresses: [`${lookupd}/${remote}`],
    remote_address: remote,
    topics: topics.length === 0 ? null : topics,
  }
}

/** Reads a node's own `/info`, which does not name its topics. @throws {ShapeError} */
export function ownInfoIn(json: Json): NodeInfo {
  const info = readAs(INFO, json)
  const problem = addressProblem(info)
  if (problem !== undefined) throw new ShapeError(problem)
  return {
    ...identityOf(info),
    remote_addresses: null,
    remote_address: '',
    topics: null,
  }
}

/** A node's address becomes part of URLs, so it must be a host with valid ports. */
function addressProblem(node: RegisteredNodeBody): string | undefined {
  if (!HOST.test(node.broadcast_address)) return 'broadcast_address is not a host'
  for (const name of ['tcp_port', 'http_port'] as const) {
    const port = node[name]
    // nsqd has -1 for a listener on a Unix socket.
    if (!Number.isInteger(port) || port < -1 || port > 65_535)
      return `${name} ${port} is not a port`
  }
  return undefined
}

/** Anyone can register as a node, so text that is not a host name, version or label is dropped. */
function identityOf(node: RegisteredNodeBody) {
  const zone = ifMatching(node.topology_zone, LABEL)
  const region = ifMatching(node.topology_region, LABEL)
  return {
    hostname: ifMatching(node.hostname, HOST),
    broadcast_address: node.broadcast_address,
    tcp_port: node.tcp_port,
    http_port: node.http_port,
    version: ifMatching(node.version, SEMVER),
    ...(zone === '' ? {} : { topology_zone: zone }),
    ...(region === '' ? {} : { topology_region: region }),
    out_of_date: false,
  }
}

function ifMatching(text: string | undefined, pattern: RegExp): string {
  return text !== undefined && pattern.test(text) ? text : ''
}

/** Merges the lists of several nsqlookupds: each node once, with every connection seen of it. */
export function mergeNodes(lists: readonly (readonly NodeInfo[])[]): NodeInfo[] {
  const merged = new Map<string, NodeInfo & { readonly remote_addresses: string[] }>()
  for (const node of lists.flat()) {
    const key = tcpAddressOf(node)
    const known = merged.get(key)
    const remotes = node.remote_addresses ?? []
    if (known === undefined) merged.set(key, { ...node, remote_addresses: [...remotes] })
    else known.remote_addresses.push(...remotes)
  }
  return inOrder(markOld([...merged.values()]))
}

/** Marks the nodes that run an older version than the newest in the cluster. */
function markOld(nodes: readonly NodeInfo[]): NodeInfo[] {
  const newest = nodes.map(versionOf).reduce((a, b) => (compareVersions(a, b) < 0 ? b : a), [])
  return nodes.map((node) => ({
    ...node,
    out_of_date: compareVersions(versionOf(node), newest) < 0,
  }))
}

/** Sorts by host name, then by address, so that responses have a stable order. */
export function inOrder(nodes: readonly NodeInfo[]): NodeInfo[] {
  return nodes.toSorted(
    (a, b) =>
      compareText(a.hostname, b.hostname) ||
      compareText(a.broadcast_address, b.broadcast_address) ||
      a.http_port - b.http_port,
  )
}

/**
 * The numbers of a version, then 0 for a pre-release, which sorts before its release. Unreadable versions sort
 * first.
 */
function versionOf({ version }: NodeInfo): readonly (number | string)[] {
  const match = SEMVER.exec(version)
  if (match === null) return [0, 0, 0, 1]
  const [, major, minor, patch, pre] = match
  const numbers = [Number(major), Number(minor), Number(patch)]
  return pre === undefined ? [...numbers, 1] : [...numbers, 0, ...pre.split('.')]
}

function compareVersions(
  left: readonly (number | string)[],
  right: readonly (number | string)[],
): number {
  for (let i = 0; i < Math.max(left.length, right.length); i++) {
    const a = left[i]
    const b = right[i]
    if (a === b) continue
    if (a === undefined) return -1
    if (b === undefined) return 1
    const numbers = [Number(a), Number(b)] as const
    if (numbers.every((n) => !Number.isNaN(n))) return numbers[0] - numbers[1]
    return compareText(String(a), String(b))
  }
  return 0
}

/** By the bytes of the texts, as Go sorts. */
export function compareText(left: string, right: string): number {
  if (left === right) return 0
  return left < right ? -1 : 1
}
