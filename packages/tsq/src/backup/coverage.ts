// Names the topics whose messages a cluster's backup lacks.

import type { ClusterBackupReport } from '@tsq/cluster/backup'
import { Admin, AdminError } from '@tsq/admin/api'
import { nsqdTlsOf, type OptionsOf, readNsqdSecret } from '@tsq/daemon'
import { isEphemeralName } from '@tsq/protocol'

import { clusterOptions } from '../common/nodes.ts'
import { counted } from '../common/output.ts'
import { followsAnother } from '../grow/plan.ts'

export const coverageOptions = {
  lookupds: {
    ...clusterOptions.lookupds,
    group: 'Coverage',
    doc: "an nsqlookupd, or an nsqd that gossips, to list the topics that a cluster's backup does not cover",
  },
  nsqdSecretFile: { ...clusterOptions.nsqdSecretFile, group: 'Coverage' },
  nsqdCaFile: { ...clusterOptions.nsqdCaFile, group: 'Coverage' },
}

export type CoverageOptions = OptionsOf<typeof coverageOptions>

type Covered = Pick<ClusterBackupReport, 'partitionedTopics' | 'otherTopics'> & {
  readonly nodeStreams: number
}

/** Empty if the backup has everything. NATS does not know the local topics, so the nodes are asked. */
export async function coverageNotes(
  options: CoverageOptions,
  { partitionedTopics, otherTopics, nodeStreams }: Covered,
): Promise<string[]> {
  const { names, unmoved, doubts } = await topicsOnNodes(options, partitionedTopics)
  const covered = new Set(partitionedTopics)
  // Dead letters and records are wherever the messages of their topic are.
  const missing = [...new Set([...otherTopics, ...names])]
    .filter((name) => !covered.has(name) && !isEphemeralName(name) && !followsAnother(name))
    .toSorted()
  const notes: string[] = []
  if (nodeStreams > 0) {
    notes.push(
      `the backup lacks the replicated messages that are still in ${counted(nodeStreams, 'stream')} from tsq 0.9.0. Until "tsq status" no longer reports MOVING, only the backups of the nodes have them`,
    )
  }
  if (unmoved.length > 0)
    notes.push(`the backup lacks the messages that are still moving: ${unmoved.join(', ')}`)
  if (missing.length > 0) {
    notes.push(
      "the messages of a topic that is local, or has no leader yet, are only in its node's backup",
      `not covered: ${missing.join(', ')}`,
    )
  }
  return [...notes, ...doubts.map((why) => `cannot name every topic that is not covered: ${why}`)]
}

interface TopicsOnNodes {
  readonly names: readonly string[]
  /** The topics with a leader of which a node still has a log of its own. */
  readonly unmoved: readonly string[]
  readonly doubts: readonly string[]
}

async function topicsOnNodes(
  options: CoverageOptions,
  replicated: readonly string[],
): Promise<TopicsOnNodes> {
  if (options.lookupds.length === 0)
    return { names: [], unmoved: [], doubts: ['give --lookupd-http-address or --connection-file'] }
  const [names, unmoved, doubts]: [string[], string[], string[]] = [[], [], []]
  try {
    using admin = new Admin({
      lookupd: options.lookupds,
      authSecret: readNsqdSecret(options.nsqdSecretFile),
      ...nsqdTlsOf(options.nsqdCaFile),
      allowPartial: true,
    })
    const { topics, failed, warnings } = await admin.listTopics()
    names.push(...topics.map(({ name }) => name))
    doubts.push(...failed.map(({ node, message }) => `${node}: ${message}`), ...warnings)
    for (const topic of replicated) {
      const result = await admin.growTopic(topic, { dryRun: true })
      const [growth] = result.nodes
      if (growth !== undefined && growth.bytes > 0) unmoved.push(topic)
      const problems = growth?.problems ?? result.failed.map(({ message }) => message)
      doubts.push(...problems)
      // The same cause would hold up each of the others.
      if (problems.length > 0) break
    }
  } catch (error) {
    if (!(error instanceof AdminError)) throw error
    doubts.push(error.message)
  }
  return { names, unmoved, doubts }
}
