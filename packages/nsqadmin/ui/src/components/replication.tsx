// What is seen of replicated topics: a mark on each, and on a node's page its copies and what it took over.

import type { AdoptedStream, Replication } from '@tsq/clusterinfo'
import { Badge, Notice, Tile, Tiles, VisuallyHidden } from '@tsq/ui'
import { formatBytes, formatCount } from '@tsq/ui/format'

import type { TopicSummary } from '../../../src/api.ts'
import { formatWait } from '../lib/lag.ts'
import { copyState, takeOverState } from '../lib/replication.ts'
import { countColumn } from './columns.tsx'
import { Section } from './page.tsx'
import styles from './replication.module.css'
import { Table, type Column } from './table.tsx'

const MEANING = 'Replicated: its messages survive the loss of a node'

/** Two sheets, one behind the other: small, since it may stand on every row of a list. */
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

/** The mark of a topic; words where only some of its nodes replicate it. */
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

const HOME = 'The stream in NATS is called TSQ_ and this'

const TAKEN_OVER_COLUMNS: readonly Column<AdoptedStream>[] = [
  { id: 'from', label: 'From', cell: ({ from }) => from },
  {
    id: 'state',
    label: 'State',
    cell: (home) => {
      const { tone, label } = takeOverState(home)
      return <Badge tone={tone}>{label}</Badge>
    },
  },
  {
    id: 'left',
    label: 'Messages left',
    isNumber: true,
    cell: ({ depth }) => (depth === null ? '–' : formatCount(depth)),
  },
  {
    id: 'all',
    label: 'Taken over',
    isNumber: true,
    cell: ({ message_count: count }) => (count === null ? '–' : formatCount(count)),
  },
  countColumn('bytes', 'Size', ({ bytes }) => bytes, { cell: ({ bytes }) => formatBytes(bytes) }),
  { id: 'home', label: 'Home', title: HOME, cell: ({ home }) => home },
]

export function NodeReplication({ replication }: { readonly replication: Replication }) {
  const { tone, label, sentence } = copyState(replication)
  const { adopted, last_ok_ms: lastOk, synced } = replication
  return (
    <>
      <Section title="Copies in NATS" aside={<Badge tone={tone}>{label}</Badge>}>
        <Notice tone={tone === 'good' ? 'plain' : tone}>{sentence}</Notice>
        {synced === false ? <Notice tone="warn">{NOT_SYNCED}</Notice> : undefined}
        <Tiles>
          <Tile
            label="Last confirmed"
            value={lastOk === null ? 'never' : `${formatWait(lastOk)} ago`}
          />
          <Tile label="To be confirmed" value={formatBytes(replication.waiting_bytes)} />
          <Tile label="Without a copy" value={formatBytes(replication.without_copy_bytes)} />
          <Tile label="Size of the copy" value={formatBytes(replication.bytes)} />
          <Tile
            label="NATS syncs"
            value={synced === null ? 'unknown' : synced ? 'at once' : 'later'}
          />
          <Tile label="Home" value={replication.home || '–'} />
        </Tiles>
      </Section>
      {adopted.length === 0 ? undefined : (
        <Section title="Taken over from other nodes">
          <Table
            label="Messages taken over from other nodes"
            prefix="adopted."
            columns={TAKEN_OVER_COLUMNS}
            rows={adopted}
            keyOf={({ home }) => home}
          />
        </Section>
      )}
    </>
  )
}

const NOT_SYNCED =
  'NATS does not write to disk at once: should two of its machines lose power together, the last two minutes may be lost. ' +
  'Its setting sync_interval: always prevents that.'
