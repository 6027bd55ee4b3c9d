// Keeps what a fleet's clients and peers rely on: its ports, certificates, logins and gossip.

import { isDeepStrictEqual } from 'node:util'

import { listed } from '@tsq/admin'
import { tlsRequiredBy } from '@tsq/daemon'

import { type FleetAccess, type NodePorts, parseHost, PORTS } from '../plan.ts'
import { ANY_ADDRESS, splitAddress } from './refusals.ts'
import type { SurveyedNode } from './survey.ts'

/** Where a later machine has its certificate, if the nodes have theirs at different paths. */
const LATER_CERTIFICATE = { tls_cert: '/etc/nsqd/server.pem', tls_key: '/etc/nsqd/server.key' }

export interface CarriedAccess {
  readonly fleet: FleetAccess
  readonly users: SurveyedNode['users']
  /** The content of the key file; empty if the cluster's own key is used, or none. */
  readonly gossipKeys: string
  readonly lines: readonly string[]
  readonly cautions: readonly string[]
  readonly problems: readonly string[]
}

const portOf = (address: string): number => splitAddress(address)[1]
const hasTls = ({ options }: SurveyedNode): boolean => options.tlsCert !== ''

export function carryAccess(nodes: readonly SurveyedNode[]): CarriedAccess {
  const first = nodes[0]!
  const { options, users } = first
  const gossiping = nodes.filter((node) => node.options.gossipAddress !== '')
  const gossipKeys = gossiping[0]?.gossipKeys ?? ''
  // Nodes with and without a key ignore each other, so a new key would split the fleet for the time of the takeover.
  const isGossipPlain = gossiping.length > 0 && gossipKeys === ''
  const ports: NodePorts = {
    tcp: portOf(options.tcpAddress),
    http: portOf(options.httpAddress),
    https: hasTls(first) ? portOf(options.httpsAddress) : freePort(nodes, PORTS.https),
    gossip: gossiping[0]
      ? portOf(gossiping[0].options.gossipAddress)
      : freePort(nodes, PORTS.gossip),
  }
  const certificates = nodes.map((node) => ({
    tls_cert: node.options.tlsCert,
    tls_key: node.options.tlsKey,
  }))
  const certificate = areEqual(certificates) ? certificates[0]! : LATER_CERTIFICATE
  const tlsRequired = tlsRequiredBy(options)
  const hasLogins = users.length > 0 || options.authHttpAddresses.length > 0
  const lookupds = nodes.map((node) => node.options.nsqlookupdTcpAddresses.toSorted())
  const reachable = [...new Set(lookupds.flat())].filter(
    (address) => parseHost(splitAddress(address)[0]) !== undefined,
  )
  const fleet: FleetAccess = {
    ports,
    ...(!areEqual(lookupds) && { lookupds: reachable }),
    isBound: nodes.every((node) => !ANY_ADDRESS.has(splitAddress(node.options.httpAddress)[0])),
    options: {
      ...(hasTls(first) && certificate),
      ...(options.tlsMinVersion === 'tls1.3' && { tls_min_version: 'tls1.3' }),
      ...(isGossipPlain && { gossip_key_file: '' }),
    },
    whileOpen: {
      ...(tlsRequired !== 'false' && { tls_required: tlsRequired }),
      // The cluster's own commands need their users beside the fleet's.
      ...(hasLogins && {
        auth_users_file: '/etc/nsqd/users.toml',
        http_auth: options.httpAuth,
        http_auth_tombstones: options.httpAuthTombstones,
      }),
    },
  }
  const lines = [
    `Ports: ${ports.tcp} for TCP, ${ports.http} for HTTP, ${ports.https} for HTTPS and ${ports.gossip} for gossip.`,
    ...(hasTls(first)
      ? [
          `Each node keeps its certificate. A later machine needs one at ${certificate.tls_cert}, with its key at ${certificate.tls_key}.`,
        ]
      : []),
    ...(users.length > 0
      ? [
          `Users that are kept, in the cluster's users.toml: ${users.map(({ name }) => String(name)).join(', ')}.`,
        ]
      : []),
    hasLogins || tlsRequired !== 'false'
      ? 'NATS gets TLS and logins. Clients keep connecting as they do now.'
      : 'NATS gets TLS and logins. Clients keep connecting without either.',
  ]
  const cautions =
    isGossipPlain && !hasLogins
      ? [
          'the nodes gossip without a key, and go on doing so. Anyone who reaches the gossip port can pose as a node',
        ]
      : []
  const problems = [
    ...(isGossipPlain && hasLogins
      ? [
          'the nodes have logins, but gossip without a key, so anyone who reaches the gossip port can pose as a node. First give every node the same --gossip-key-file',
        ]
      : []),
    ...differences(nodes, {
      'TCP ports': (node) => portOf(node.options.tcpAddress),
      'HTTP ports': (node) => portOf(node.options.httpAddress),
      'use of TLS': (node) =>
        hasTls(node) && [
          portOf(node.options.httpsAddress),
          tlsRequiredBy(node.options),
          node.options.tlsMinVersion === 'tls1.3',
        ],
      users: (node) => node.users,
      logins: ({ options: own }) => [
        own.authHttpAddresses.length > 0,
        own.httpAuth,
        own.httpAuthTombstones,
      ],
    }),
    ...differences(gossiping, {
      'gossip ports': (node) => portOf(node.options.gossipAddress),
      'gossip keys': (node) => node.gossipKeys,
    }),
    ...differences(nodes, { 'gossip labels': (node) => node.options.gossipLabel }),
  ]
  return { fleet, users, gossipKeys, lines, cautions, problems }
}

function freePort(nodes: readonly SurveyedNode[], usual: number): number {
  const taken = new Set(nodes.flatMap(({ listeningPorts }) => listeningPorts))
  let port = usual
  while (taken.has(port)) port++
  return port
}

function areEqual(values: readonly unknown[]): boolean {
  return values.every((value) => isDeepStrictEqual(value, values[0]))
}

/** The values stay out of the text, since some are secret. */
function differences(
  nodes: readonly SurveyedNode[],
  aspects: Readonly<Record<string, (node: SurveyedNode) => unknown>>,
): string[] {
  return Object.entries(aspects).flatMap(([aspect, valueOf]) => {
    const odd = nodes.filter((node) => !areEqual([valueOf(node), valueOf(nodes[0]!)]))
    if (odd.length === 0) return []
    return `${nodes[0]!.host} and ${listed(odd.map(({ host }) => host))} differ in their ${aspect}. Any node of a cluster may come to serve any client, so first make them the same`
  })
}
