// Names the topics whose messages a cluster's backup lacks.

import type { ClusterBackupReport } from '@tsq/cluster/backup'
import { Admin, AdminError } from '@tsq/admin/api'
import { nsqdTlsOf, type OptionsOf, readNsqdSecret } from '@tsq/daemon'

import { clusterOptions } from '../common/nodes.ts'
import { followsAnother } from '../grow/plan.ts'

/** Of a topic for dead letters or records. With a hash, the name does not tell whose they are. */
const CHANNEL_AND_SUFFIX = /\.[^.]+(?<!-[\da-f]{8})\.[^.]+$/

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

/** NATS knows only the topics with shared settings or channels, so the nodes are asked for the rest. */
export async function coverageNotes(
  options: CoverageOptions,
  {
    partitionedTopics,
    otherTopics,
  }: Pick<ClusterBackupReport, 'partitionedTopics' | 'otherTopics'>,
): Promise<string[]> {
  const { names, doubts, complete } = await topicsOnNodes(options, partitionedTopics)
  const covered = new Set(partitionedTopics)
  const missing = [...new Set([...otherTopics, ...names])]
    .filter((name) => !covered.has(name) && !name.endsWith('#ephemeral'))
    .filter((name) => !(followsAnother(name) && complete.has(name.replace(CHANNEL_AND_SUFFIX, ''))))
    .toSorted()
  const partial = partitionedTopics.filter((name) => !complete.has(name))
  return [
    ...(missing.length + doubts.length === 0
      ? []
      : [
          "messages of local and replicated topics are not included; back up each node's data path too",
        ]),
    ...(partial.length === 0
      ? []
      : [
          `messages that a partitioned topic has outside its partitions are only on their nodes, until "tsq cluster grow" moves them; that may apply to ${partial.join(', ')}`,
        ]),
    ...(missing.length === 0 ? [] : [`not covered: ${missing.join(', ')}`]),
    ...doubts.map((reason) => `cannot name every topic that is not covered: ${reason}`),
  ]
}

/** The topics that are known to have nothing outside their partitions. */
async function completeTopics(admin: Admin, topics: readonly string[]): Promise<Set<string>> {
  const complete = new Set<string>()
  try {
    for (const topic of topics) {
      const [growth] = (await admin.growTopic(topic, { dryRun: true })).nodes
      // The same cause would hold up each of the others.
      if (growth === undefined || growth.problems.length > 0) break
      if (growth.isDone) complete.add(topic)
    }
  } catch (error) {
    if (!(error instanceof AdminError)) throw error
  }
  return complete
}

interface TopicsOnNodes {
  readonly names: readonly string[]
  readonly doubts: readonly string[]
  readonly complete: ReadonlySet<string>
}

function unknown(reason: string): TopicsOnNodes {
  return { names: [], doubts: [reason], complete: new Set() }
}

async function topicsOnNodes(
  options: CoverageOptions,
  partitioned: readonly string[],
): Promise<TopicsOnNodes> {
  if (options.lookupds.length === 0)
    return unknown('give --lookupd-http-address or --connection-file')
  try {
    using admin = new Admin({
      lookupd: options.lookupds,
      authSecret: readNsqdSecret(options.nsqdSecretFile),
      ...nsqdTlsOf(options.nsqdCaFile),
      allowPartial: true,
    })
    const { topics, failed, warnings } = await admin.listTopics()
    const doubts = [...failed.map(({ node, message }) => `${node}: ${message}`), ...warnings]
    return {
      names: topics.map(({ name }) => name),
      doubts,
      complete: await completeTopics(admin, partitioned),
    }
  } catch (error) {
    if (!(error instanceof AdminError)) throw error
    return unknown(error.message)
  }
}
