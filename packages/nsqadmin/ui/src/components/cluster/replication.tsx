// The icon of replicated topics, and the replication section of a node's page.

import type { Replication } from '@tsq/admin'
import { Badge, Notice, Tile, Tiles, VisuallyHidden } from '@tsq/ui'
import { formatBytes, formatCount } from '@tsq/ui/format'

import type { TopicSummary } from '../../../../src/api.ts'
import { formatWait } from '../../lib/stats/lag.ts'
import { replicationStatus } from '../../lib/stats/replication.ts'
import { Section } from '../layout/page.tsx'
import styles from './replication.module.css'

const MEANING = 'Replicated: its messages survive the loss of a node'

/** An icon of two stacked sheets, small enough for every row of a list. */
export function ReplicatedMark() {
  return (
    <span className={styles['mark']} title={MEANING}>
      <svg width="12" height="12" viewBox="0 0 12 12" aria-hidden="true">
        <path d="M3.5 2.5v-1h7v7h-1M1.5 3.5h7v7h-7z" fill="none" stroke="currentColor" />
      </svg>
      <VisuallyHidden>replicated</VisuallyHidden>
    </span>
  )
}

/** The icon, or a warning if only some of the topic's nodes replicate it. */
export function ReplicatedLabel({ topic }: { readonly topic: TopicSummary | undefined }) {
  if (topic === undefined || topic.replicated_node_count === 0) return undefined
  const { replicated_node_count: replicated, node_count: nodes } = topic
  if (replicated === nodes) return <ReplicatedMark />
  return (
    <Badge tone="warn" title="On the other nodes its messages are lost with the disk">
      replicated on {formatCount(replicated)} of {formatCount(nodes)} nodes
    </Badge>
  )
}

const LEVELS: Readonly<Record<string, string>> = {
  memory: 'Confirmed from memory: a crash of nsqd can lose messages',
  written: 'Confirmed once written: a power cut can lose the newest messages',
  synced: 'Confirmed once synced: its messages survive a power cut',
}

/** The topic's level of durability, or a warning if a node cannot keep it. */
export function DurabilityLabel({ topic }: { readonly topic: TopicSummary | undefined }) {
  if (topic?.has_durability_gap === true) {
    return (
      <Badge tone="warn" title="The topic must be replicated, and a node cannot do that">
        a node refuses publishes
      </Badge>
    )
  }
  // The icon says that a topic is replicated.
  if (topic?.durability === undefined || topic.durability === 'replicated') return undefined
  return <Badge title={LEVELS[topic.durability]}>{topic.durability}</Badge>
}

export function NodeReplication({ replication }: { readonly replication: Replication }) {
  const { tone, label, sentence } = replicationStatus(replication)
  const { last_ok_ms: lastOk, synced } = replication
  return (
    <Section title="Replication" aside={<Badge tone={tone}>{label}</Badge>}>
      <Notice tone={tone === 'good' ? 'plain' : tone}>{sentence}</Notice>
      {synced === false ? <Notice tone="warn">{NOT_SYNCED}</Notice> : undefined}
      <Tiles>
        <Tile
          label="Last acknowledged"
          value={lastOk === null ? 'never' : `${formatWait(lastOk)} ago`}
        />
        <Tile label="Unacknowledged" value={formatBytes(replication.waiting_bytes)} />
        <Tile label="Not replicated" value={formatBytes(replication.without_copy_bytes)} />
        <Tile label="Size in NATS" value={formatBytes(replication.bytes)} />
        <Tile
          label="NATS fsync"
          value={synced === null ? 'unknown' : synced ? 'every write' : 'periodic'}
        />
      </Tiles>
    </Section>
  )
}

const NOT_SYNCED =
  'NATS does not fsync every write: if two of its machines lose power together, the last two minutes may be lost. ' +
  'Its setting sync_interval: always prevents that.'
