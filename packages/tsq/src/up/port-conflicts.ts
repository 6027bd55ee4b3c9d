// Finds other programs on the ports of a cluster, before anything is started.
//
// A failed bind does not reveal them all. On macOS and the BSDs, 127.0.0.1:4150 can be bound while
// another program listens on 0.0.0.0:4150, and the other way round. The more specific address then
// gets the connections, so local clients would silently switch from one server to the other.

import { connect } from 'node:net'

import { hostPort } from '@tsq/daemon'

import { NATS_SERVERS } from './nats.ts'
import {
  demoPorts,
  feedsPorts,
  gossipPort,
  natsPorts,
  nsqadminPorts,
  type Ports,
  portsOf,
  type UpOptions,
} from './options.ts'

/** A local address accepts or refuses a connection at once, unless a firewall drops it. */
const PROBE_TIMEOUT_MS = 1_000
/** Where local clients reach a server that is bound to a wildcard address. */
const LOOPBACKS: ReadonlyMap<string, readonly string[]> = new Map([
  ['0.0.0.0', ['127.0.0.1']],
  ['::', ['127.0.0.1', '::1']],
  ['', ['127.0.0.1', '::1']],
])

type Layout = Pick<
  UpOptions,
  'bind' | 'basePort' | 'nsqd' | 'nsqlookupd' | 'gossip' | 'nsqadmin' | 'replicated' | 'demo'
>

/** Whether a program accepts connections at this address. */
export type Probe = (host: string, port: number) => Promise<boolean>

/** @throws {Error} that names every port of the cluster on which another program listens. */
export async function checkPorts(layout: Layout, probe: Probe = isListening): Promise<void> {
  if (layout.basePort === 0) return
  const hosts = LOOPBACKS.get(layout.bind) ?? [layout.bind]
  const probes = portsByProcess(layout).flatMap(([name, port]) =>
    hosts.map(async (host) =>
      (await probe(host, port)) ? `${hostPort(host, port)} (${name})` : [],
    ),
  )
  const taken = (await Promise.all(probes)).flat()
  if (taken.length === 0) return
  throw new Error(
    `address already in use: ${taken.join(', ')}. Stop the program that listens there, or choose other ports with --base-port`,
  )
}

/** A probe that fails for any reason leaves the decision to the bind. */
function isListening(host: string, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, timeout: PROBE_TIMEOUT_MS })
    const end = (isAccepted: boolean): void => {
      socket.destroy()
      resolve(isAccepted)
    }
    // A connection to a free port in the ephemeral range can be made from that port, to itself.
    socket.on('connect', () => end(socket.localPort !== port))
    socket.on('error', () => end(false)).on('timeout', () => end(false))
  })
}

function portsByProcess(layout: Layout): (readonly [name: string, port: number])[] {
  const { basePort, gossip } = layout
  const all: (readonly [string, number])[] = []
  const add = (name: string, { tcp, http }: Ports, other?: number): void => {
    for (const port of [tcp, http, other]) if (port !== undefined) all.push([name, port])
  }
  for (let i = 0; i < layout.nsqd; i++)
    add(`nsqd-${i + 1}`, portsOf('nsqd', i, basePort), gossip ? gossipPort(i, basePort) : undefined)
  for (let i = 0; i < (gossip ? 0 : layout.nsqlookupd); i++)
    add(`nsqlookupd-${i + 1}`, portsOf('nsqlookupd', i, basePort))
  if (layout.nsqadmin) add('nsqadmin', nsqadminPorts(basePort))
  for (let i = 0; i < (layout.replicated ? NATS_SERVERS : 0); i++) {
    const ports = natsPorts(i, basePort)
    add(`nats-${i + 1}`, ports, ports.route)
  }
  if (layout.demo === 'feeds') {
    add('feeds', feedsPorts(basePort))
    add('demo', demoPorts(basePort))
  }
  return all
}
