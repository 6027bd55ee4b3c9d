// Queue and EventBus need an nsqd of their own release or later. This is the one check of that.

import { ClusterInfo, httpAddressOf, INFO, readAs, UpstreamError } from '@tsq/admin'
import { AdminError, type AdminOptions } from '@tsq/admin/api'
import { CALLS_FEATURE } from '@tsq/protocol'

/** The latest feature of nsqd that the libraries rely on. */
const FEATURE = CALLS_FEATURE
/** Shorter than Admin's timeout, because the declaration that follows waits for a silent node again. */
const REQUEST_TIMEOUT_MS = 2_000

/**
 * Asks every nsqd for its features. One that does not respond is asked again with the next
 * declaration, which follows when a client connects to it.
 *
 * @throws {AdminError} `NOT_SUPPORTED`, which names the nodes that are too old.
 */
export async function checkRelease({
  lookupd,
  nsqd,
  authSecret,
  tls,
}: AdminOptions): Promise<void> {
  const cluster = new ClusterInfo({
    lookupds: (lookupd ?? []) as readonly string[],
    requestTimeoutMs: REQUEST_TIMEOUT_MS,
    nsqdSecret: authSecret ?? '',
    ...(tls && { tls }),
  })
  try {
    const nodes = typeof nsqd === 'string' ? [nsqd] : await listedNodes(cluster)
    const answers = await cluster
      .survey()
      .ask('nsqd', nodes, (node) =>
        cluster.api.get(node, '/info', {}, (json) => readAs(INFO, json).features),
      )
    const older = answers.filter(({ value }) => !value.includes(FEATURE))
    if (older.length === 0) return
    throw new AdminError(
      'NOT_SUPPORTED',
      `nsqd ${older.map(({ source }) => source).join(', ')} is older than this library, or is NSQ's: it lacks the feature ${FEATURE}. Upgrade every nsqd first, and then the applications`,
    )
  } finally {
    cluster.close()
  }
}

async function listedNodes(cluster: ClusterInfo): Promise<string[]> {
  try {
    return (await cluster.nodes()).value.map(httpAddressOf)
  } catch (error) {
    // The declaration or the producer reports that discovery has failed.
    if (error instanceof UpstreamError) return []
    throw error
  }
}
