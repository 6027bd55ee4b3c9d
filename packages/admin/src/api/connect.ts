// Loaded on first use, so that importing Admin loads no daemon code.

import { parseJson } from '@tsq/daemon/json'

import { Api } from '../http/api.ts'
import { codeIn, reasonIn } from '../http/codes.ts'
import { gather } from '../http/gather.ts'
import { statsIn } from '../responses/stats/index.ts'
import { localCluster } from '../local-cluster.ts'
import { httpAddressOf, registeredNodesIn } from '../node-info.ts'
import { type Json, objectIn } from '../shapes.ts'
import { topicNamesIn } from '../stats/parse-stats.ts'
import { SourceError } from '../http/upstream-error.ts'
import type { Servers } from './arguments.ts'
import { AdminError } from './error.ts'
import { missedNodes } from './missed-nodes.ts'
import {
  type AdminRequest,
  describeFailures,
  type Discovered,
  failureOf,
  statsParams,
  type Transport,
} from './transport.ts'
import type { AdminBroker, AdminOptions } from './types.ts'

const REQUEST_TIMEOUT_MS = 10_000
/** Not a valid name, so `/stats` reports on the node alone. */
const NO_TOPIC = '*'

export async function connect(
  servers: Servers | AdminBroker | undefined,
  { authSecret = '', tls, requestTimeoutMs = REQUEST_TIMEOUT_MS }: AdminOptions,
): Promise<Transport> {
  if (servers !== undefined && 'request' in servers) return embeddedTransport(servers)
  const api = new Api({
    lookupds: servers?.lookupds,
    nsqdSecret: authSecret,
    requestTimeoutMs,
    quotesErrors: true,
    ...(tls === undefined ? {} : { tls }),
  })
  try {
    return httpTransport(api, servers ?? (await localCluster(api)))
  } catch (error) {
    api.close()
    throw error
  }
}

function embeddedTransport(broker: AdminBroker): Transport {
  async function request(
    address: string,
    { method, path, params, body }: AdminRequest,
  ): Promise<Json> {
    const target = `${path}?${new URLSearchParams(params).toString()}`
    const { status, text } = await broker.request(method, target, body)
    if (status === 200) return objectIn(parseJson(text || '{}'), 'the response')
    throw new SourceError(reasonIn(text) ?? text, address, status, undefined, codeIn(text))
  }
  return {
    lookupds: [],
    async discover(topic) {
      const { responses, errors } = await gather([broker.address], async (address) => {
        if (topic === undefined) return [address]
        const stats = await request(address, {
          method: 'GET',
          path: '/stats',
          params: statsParams(topic),
        })
        return topicNamesIn(stats).includes(topic) ? [address] : []
      })
      const failed = errors.map((error) => failureOf(error))
      return { addresses: responses.flatMap(({ value }) => value), failed, warnings: [] }
    },
    request,
    close() {},
  }
}

function httpTransport(api: Api, { lookupds, nsqds }: Servers): Transport {
  return {
    lookupds,
    async discover(topic) {
      const all =
        lookupds.length > 0
          ? await registeredNodes(api, lookupds, topic)
          : { addresses: nsqds, failed: [], warnings: [], unrelated: new Set<string>() }
      // Each node is asked, because nsqlookupd hides tombstoned nodes and learns of new topics late.
      const { responses, errors } = await gather(all.addresses, (address) =>
        api.get(address, '/stats', statsParams(topic ?? NO_TOPIC), (json) => {
          const { topics, replication, gossip } = statsIn(json)
          return {
            isWanted:
              topic === undefined || topics?.some((one) => one.topic_name === topic) === true,
            isUnlisted: topics?.some((one) => one.topic_name === topic && one.unlisted) === true,
            replication,
            down: lookupds.length > 0 ? (gossip?.absent ?? []) : [],
          }
        }),
      )
      const unanswered = errors.filter(
        ({ address }) => topic === undefined || !all.unrelated.has(address),
      )
      const failed = [...all.failed, ...unanswered.map((error) => failureOf(error))]
      const warnings = [...all.warnings]
      const missed = missedNodes(responses.map(({ value }) => value.replication)).filter(
        ({ node }) => !failed.some((one) => one.node === node),
      )
      for (const { value } of responses) {
        for (const { node } of value.down) {
          if (all.addresses.includes(node)) continue
          // With replication another node takes over its messages, and it may never return.
          if (value.replication !== undefined) {
            if (!missed.some((one) => one.node === node))
              warnings.push(`${node} is down and was not contacted`)
          } else
            failed.push({
              node,
              kind: 'nsqd',
              code: 'UNREACHABLE',
              message: 'gossip reports this node as down',
            })
        }
      }
      const addresses = responses.filter(({ value }) => value.isWanted).map(({ source }) => source)
      const unlisted = responses.filter(({ value }) => value.isUnlisted).map(({ source }) => source)
      return { addresses, failed, warnings, missed, unlisted }
    },
    request: (address, request) => api.request(address, request),
    close: () => api.close(),
  }
}

/** `unrelated` are the nodes that have not registered the topic. */
export async function registeredNodes(
  api: Api,
  lookupds: readonly string[],
  topic: string | undefined,
): Promise<Discovered & { readonly unrelated: ReadonlySet<string> }> {
  const { responses, errors } = await gather(lookupds, (address) =>
    api.get(address, '/nodes', {}, (json) => registeredNodesIn(json, address)),
  )
  const failed = errors.map((error) => failureOf(error, 'nsqlookupd'))
  if (responses.length === 0) {
    const result = { ok: false, nodes: [], failed, absent: [], warnings: [] }
    const message = `failed to query any nsqlookupd: ${describeFailures(failed)}`
    throw new AdminError('UNREACHABLE', message, result)
  }
  const nodes = responses.flatMap(({ value }) => value.nodes)
  const addresses = [...new Set(nodes.map(httpAddressOf))]
  const unrelated = new Set(addresses)
  for (const node of nodes) {
    if (node.topics?.some((one) => one.topic === topic) === true)
      unrelated.delete(httpAddressOf(node))
  }
  const warnings = responses
    .filter(({ value }) => value.leftOut > 0)
    .map(({ source, value }) => `${source}: ignored ${value.leftOut} invalid nsqd registrations`)
  return { addresses, failed, warnings, unrelated }
}
