// A topic hands its backlog to its first channel. If that channel is ephemeral, the backlog is deleted with it.
// Only tsq's nsqd has channels that watch without counting as the first.

import {
  ClusterInfo,
  type ClusterInfoOptions,
  httpAddressOf,
  INFO,
  readAs,
  readNsqdSecret,
  UpstreamError,
} from '@tsq/admin'
import { isEphemeralName, isWatchingName } from '@tsq/protocol'

import { httpTlsOf } from '../common/client-options.ts'
import { logLine } from '../common/go-log.ts'
import type { NsqTailOptions } from './options.ts'

const REQUEST_TIMEOUT_MS = 3_000

/** @throws if the tail's ephemeral channel would be a topic's first on some node, and take its messages. */
export async function refuseToTakeBacklog(
  values: NsqTailOptions,
  servers: Pick<ClusterInfoOptions, 'lookupds' | 'nsqds'>,
): Promise<void> {
  if (!isEphemeralName(values.channel)) return
  const tls = httpTlsOf(values.consumerOpt)
  const cluster = new ClusterInfo({
    ...servers,
    ...(tls && { tls }),
    nsqdSecret: readNsqdSecret(values.nsqdSecretFile),
    requestTimeoutMs: REQUEST_TIMEOUT_MS,
  })
  const isWatching = isWatchingName(values.channel)
  try {
    for (const topic of values.topics) {
      const nodes = await nodesThatWouldLose(cluster, topic, isWatching)
      if (nodes.length === 0) continue
      const instead = isWatching ? "replace NSQ's nsqd with tsq's" : 'leave out --channel'
      throw new Error(
        `topic ${topic} has no channel on ${nodes.join(', ')}, so this tail would take its messages; run "tsq channel create ${topic} <channel>" first, or ${instead}`,
      )
    }
  } finally {
    cluster.close()
  }
}

async function nodesThatWouldLose(
  cluster: ClusterInfo,
  topic: string,
  isWatching: boolean,
): Promise<string[]> {
  const unchecked = (reason: string): void =>
    logLine(`cannot check whether topic ${topic} has a channel: ${reason}`)
  try {
    const { value: nodes } = await cluster.nodes()
    const survey = cluster.survey()
    const infos = await survey.ask('nsqd', nodes.map(httpAddressOf), (address) =>
      cluster.api.get(address, '/info', {}, (json) => readAs(INFO, json)),
    )
    survey.warnings.forEach(unchecked)
    const taking = infos
      .filter(({ value }) => !isWatching || !value.features.includes('watching'))
      .map(({ source }) => source)
    if (taking.length === 0) return []
    const { value: all, warnings } = await cluster.stats(nodes, { topic })
    warnings.forEach(unchecked)
    const copies = all.filter(({ topic_name: name }) => name === topic)
    const bare = copies.filter(({ channels }) => !channels?.length).map(({ node }) => node)
    // A node that gets the topic through this tail asks nsqlookupd for the channels of the others.
    return bare.length === copies.length ? taking : taking.filter((node) => bare.includes(node))
  } catch (error) {
    if (!(error instanceof UpstreamError)) throw error
    unchecked(error.message)
    return []
  }
}
