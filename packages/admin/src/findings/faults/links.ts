// Puts the nodes' tests of their links into one list, and says which machine each end is on.

import type { Diagnosis, LinkOutcome } from '../../responses/stats/index.ts'
import type { NodeReport } from '../report.ts'

export type Diagnosed = Pick<NodeReport, 'address' | 'replication'>

/** A process. */
export interface End {
  readonly kind: 'nsqd' | 'nats'
  /** A node's HTTP address, or a server's address for clients. */
  readonly address: string
  /** Such as `nsqd a:4151` or `NATS server n1 (a:4222)`. */
  readonly name: string
  /** Its host. If all nodes share one, each process counts as a machine, and this is its name. */
  readonly machine: string
  /** The name that a NATS server gives itself, if some node has reached it. */
  readonly server?: string | undefined
}

export interface Link extends LinkOutcome {
  readonly from: End
  readonly to: End
  /** Such as `NATS's routes` or `nsqd's port 4150`. */
  readonly path: string
  /** The time since the tester began its tests, at any moment of which it may have found this. */
  readonly ageMs: number
}

export function hostOf(address: string): string {
  return address.replace(/:\d+$/, '')
}

const portOf = (address: string): string => address.slice(hostOf(address).length + 1)
const isLoopback = (host: string): boolean => /^(localhost|127\.[\d.]+|\[?::1\]?)$/.test(host)

export function linksOf(nodes: readonly Diagnosed[]): Link[] {
  const views = nodes.flatMap(({ address, replication }) =>
    replication?.diagnosis ? [{ address, ...seenFrom(address, replication.diagnosis) }] : [],
  )
  const servers = views.flatMap((view) => view.servers)
  const others = views.flatMap((view) => view.nodes)
  const nodeHosts = new Set(
    [...nodes.map(({ address }) => address), ...others.map(({ node }) => node)].map(hostOf),
  )
  const ips = new Map<string, string>()
  for (const { address, ip } of [...servers, ...others]) {
    if (ip !== undefined && !isLoopback(ip)) ips.set(hostOf(address), ip)
  }
  const ipOf = (host: string): string => ips.get(host) ?? host
  const endOf = (kind: End['kind'], address: string, name: string): End => {
    const host = hostOf(address)
    // NATS may be listed by address, and the node on the same machine by name.
    const machine = [...nodeHosts].find((one) => ipOf(one) === ipOf(host)) ?? host
    return { kind, address, name, machine: nodeHosts.size > 1 ? machine : name }
  }
  const node = (address: string): End => endOf('nsqd', address, `nsqd ${address}`)
  const server = (address: string): End => {
    const name = servers.find((one) => one.address === address && one.name)?.name
    const end = endOf('nats', address, `NATS server ${name ? `${name} (${address})` : address}`)
    return { ...end, server: name }
  }
  const routes = views.flatMap((view) =>
    view.routes.map((one) => link(server(one.from), server(one.to), "NATS's routes", one, view)),
  )
  const pairOf = ({ from, to }: Link): string => [from.address, to.address].toSorted().join()
  return [
    ...views.flatMap(({ address: from, ...view }) => [
      ...view.servers.map((one) =>
        link(node(from), server(one.address), `NATS's port ${portOf(one.address)}`, one, view),
      ),
      ...view.nodes.map((one) =>
        link(node(from), node(one.node), `nsqd's port ${portOf(one.address)}`, one, view),
      ),
    ]),
    // Every node tests the same routes, and one that has seen a route work is right.
    ...new Map(routes.toSorted(byQuality).map((one) => [pairOf(one), one])).values(),
  ]
}

function link(
  from: End,
  to: End,
  path: string,
  { result, ms, error }: LinkOutcome,
  { age_ms: ageMs, took_ms: tookMs = 0 }: Diagnosis,
): Link {
  return { from, to, path, result, ms, error, ageMs: ageMs + tookMs }
}

/** A server that rejects a login is running. */
function hasResponded({ to, result }: Link): boolean {
  return to.server !== undefined || ['ok', 'only small', 'rejected'].includes(result)
}

/** The addresses of the NATS servers that have responded to no node's test. */
export function unreachedServersOf(nodes: readonly Diagnosed[]): string[] {
  const tests = linksOf(nodes).filter(({ from, to }) => from.kind === 'nsqd' && to.kind === 'nats')
  return [...Map.groupBy(tests, ({ to }) => to.address)]
    .filter(([, some]) => !some.some(hasResponded))
    .map(([address]) => address)
    .toSorted()
}

/** The best comes last. */
function byQuality(a: Link, b: Link): number {
  return Number(a.result === 'ok') - Number(b.result === 'ok') || (b.ms ?? 0) - (a.ms ?? 0)
}

/** A loopback address means another server on each machine. */
function seenFrom(node: string, diagnosis: Diagnosis): Diagnosis {
  const resolved = (address: string): string =>
    isLoopback(hostOf(address)) && !isLoopback(hostOf(node))
      ? `${hostOf(node)}:${portOf(address)}`
      : address
  return {
    ...diagnosis,
    servers: diagnosis.servers.map((one) => ({ ...one, address: resolved(one.address) })),
    routes: diagnosis.routes.map((one) => ({
      ...one,
      from: resolved(one.from),
      to: resolved(one.to),
    })),
  }
}
