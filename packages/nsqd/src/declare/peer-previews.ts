// Asks the other nodes of a cluster what a change of settings would do to their part of a topic.

import type { ResponseBody } from '@tsq/admin/responses'
import { gapsIn, heldThroughout, type Holdings, type Replication } from '@tsq/cluster'
import type { TopicName } from '@tsq/protocol'

/** A node counts for at most 2 s. */
const PEER_TIMEOUT_MS = 5_000

export interface PeerPreviews {
  /** Of the other nodes that have the topic. */
  readonly previews: ResponseBody<'Settings'>[]
  /** The parts of the topic that no node has answered for. */
  readonly gaps: readonly string[]
}

export async function previewOnPeers(
  replication: Replication | undefined,
  topic: TopicName,
  params: Readonly<Record<string, string>>,
  body: object,
): Promise<PeerPreviews> {
  const coordinator = replication?.coordinator
  // Without the catalog, the change reaches no other node.
  if (coordinator === undefined) return { previews: [], gaps: [] }
  const query = new URLSearchParams({ topic, ...params, dry_run: 'true', preview: 'true' })
  const url = `/topic/settings?${query.toString()}`
  const call = { method: 'PUT', url, body: JSON.stringify(body) }
  const heldBefore = replication!.holdingsOf(topic)
  const answers = await Promise.all(
    coordinator.peers.others.map(({ id }) => coordinator.routes.send(id, call, PEER_TIMEOUT_MS)),
  )
  const held: Holdings[] = [heldThroughout(heldBefore, replication!.holdingsOf(topic))]
  const previews: PeerPreviews['previews'] = []
  for (const answer of answers) {
    if ('reason' in answer || (answer.status !== 200 && answer.status !== 404)) continue
    held.push(answer.holdings)
    if (answer.status === 200) previews.push(JSON.parse(answer.text) as ResponseBody<'Settings'>)
  }
  return { previews, gaps: gapsIn(held) }
}
