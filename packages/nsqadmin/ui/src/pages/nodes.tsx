import type { NodeInfo } from '@tsq/admin'
import { useQuery } from '@tanstack/react-query'
import { useMemo } from 'react'
import { Badge, Notice, Row, type Tone } from '@tsq/ui'
import { formatBytes, formatClock, formatCount, plural } from '@tsq/ui/format'

import type { NodeSummary } from '../../../src/api.ts'
import { nodeSummariesQuery, nodesQuery } from '../api/queries.ts'
import { useAbsences } from '../components/cluster/absences.tsx'
import { gossipColumn } from '../components/cluster/gossip.tsx'
import { FilterBox } from '../components/tables/filter-box.tsx'
import { Page } from '../components/layout/page.tsx'
import { Table, type Column } from '../components/tables/table.tsx'
import { QueryResult, Link, Notices, Warnings } from '../components/ui.tsx'
import { textFilter } from '../lib/tables/filter.ts'
import { formatWait } from '../lib/stats/lag.ts'
import { replicationStatus } from '../lib/stats/replication.ts'
import { nodePath, topicPath } from '../lib/routes.ts'
import { useParams } from '../state/location.ts'
import { useSession } from '../state/session.tsx'
import styles from './nodes.module.css'

function addressOf({ broadcast_address: host, http_port }: NodeInfo): string {
  return `${host.includes(':') ? `[${host}]` : host}:${http_port}`
}

function textOf(node: NodeInfo): string {
  const topics = (node.topics ?? []).map(({ topic }) => topic)
  return [
    node.hostname,
    addressOf(node),
    node.version,
    node.topology_region,
    node.topology_zone,
    ...topics,
  ].join(' ')
}

export function NodesPage() {
  const nodes = useQuery(nodesQuery)
  const listed = new Set(nodes.data?.nodes?.map(addressOf))
  const unlisted = useAbsences().filter(({ node }) => !listed.has(node)).length
  const count = nodes.data?.nodes?.length
  const total = unlisted === 0 ? '' : ` of ${formatCount((count ?? 0) + unlisted)}`
  return (
    <Page title={count === undefined ? 'Nodes' : `Nodes (${formatCount(count)}${total})`}>
      <QueryResult query={nodes}>
        {(data) => (
          <>
            <Warnings message={data.message} />
            {(data.nodes ?? []).length === 0 ? (
              <Notice>No nodes found. Check --lookupd-tcp-address on each nsqd.</Notice>
            ) : (
              <NodeList nodes={data.nodes ?? []} />
            )}
          </>
        )}
      </QueryResult>
    </Page>
  )
}

function NodeList({ nodes }: { readonly nodes: readonly NodeInfo[] }) {
  const [params] = useParams()
  const { lookupds } = useSession()
  const query = params.get('q') ?? ''
  const filter = useMemo(() => textFilter(query), [query])
  const shown = useMemo(() => nodes.filter((node) => filter.matches(textOf(node))), [nodes, filter])
  const { data } = useQuery(nodeSummariesQuery)
  const summaries = new Map((data?.nodes ?? []).map((summary) => [summary.node, summary]))
  const summaryOf = (node: NodeInfo): NodeSummary | undefined => summaries.get(addressOf(node))
  const hasTopology = nodes.some((node) => node.topology_region || node.topology_zone)
  const gossips = (data?.nodes ?? []).some(({ gossip }) => gossip !== null)
  const toneOf = (node: NodeInfo): Tone => {
    if ((summaryOf(node)?.silent_since ?? null) !== null) return 'bad'
    return node.out_of_date ? 'warn' : 'plain'
  }
  return (
    <>
      <Notices warnings={data?.warnings ?? []} />
      <Row>
        <FilterBox label="Filter nodes" error={filter.error} />
        <span role="status">{plural(shown.length, 'node')}</span>
      </Row>
      {shown.length === 0 ? (
        <Notice>No node matches the filter.</Notice>
      ) : (
        <Table
          label="Nodes"
          columns={nodeColumns({ lookupds: lookupds.length, hasTopology, gossips, summaryOf })}
          rows={shown}
          keyOf={(node) => `${node.broadcast_address}:${node.tcp_port}`}
          toneOf={toneOf}
          defaultSort={{ column: 'hostname', descending: false }}
        />
      )}
    </>
  )
}

interface NodeColumnsOptions {
  readonly lookupds: number
  /** Whether any node reports a region or zone. */
  readonly hasTopology: boolean
  /** Whether any node gossips. */
  readonly gossips: boolean
  readonly summaryOf: (node: NodeInfo) => NodeSummary | undefined
}

function nodeColumns({
  lookupds,
  hasTopology,
  gossips,
  summaryOf,
}: NodeColumnsOptions): Column<NodeInfo>[] {
  const connections: Column<NodeInfo> = {
    id: 'lookupds',
    label: 'Lookupd Conns.',
    isNumber: true,
    sortBy: (node) => (node.remote_addresses ?? []).length,
    cell: (node) => <LookupdConnections node={node} lookupds={lookupds} />,
  }
  const topology: Column<NodeInfo>[] = [
    {
      id: 'region',
      label: 'Region',
      sortBy: (node) => node.topology_region ?? '',
      cell: (node) => node.topology_region,
    },
    {
      id: 'zone',
      label: 'Zone',
      sortBy: (node) => node.topology_zone ?? '',
      cell: (node) => node.topology_zone,
    },
  ]
  return [
    {
      id: 'hostname',
      label: 'Hostname',
      sortBy: (node) => node.hostname,
      cell: (node) => (
        <>
          {node.hostname} <SilentLabel summary={summaryOf(node)} />{' '}
          <ReplicationLabel summary={summaryOf(node)} />
        </>
      ),
    },
    {
      id: 'address',
      label: 'Broadcast Address',
      sortBy: addressOf,
      cell: (node) => <Link to={nodePath(addressOf(node))}>{node.broadcast_address}</Link>,
    },
    {
      id: 'tcp',
      label: 'TCP Port',
      isNumber: true,
      sortBy: (node) => node.tcp_port,
      cell: (node) => node.tcp_port,
    },
    {
      id: 'http',
      label: 'HTTP Port',
      isNumber: true,
      sortBy: (node) => node.http_port,
      cell: (node) => node.http_port,
    },
    {
      id: 'version',
      label: 'Version',
      sortBy: (node) => node.version,
      cell: (node) => (
        <>
          {node.version} {node.out_of_date ? <Badge tone="warn">out of date</Badge> : undefined}
        </>
      ),
    },
    ...vitalColumns(summaryOf),
    ...(gossips ? [gossipColumn(summaryOf)] : []),
    ...(hasTopology ? topology : []),
    ...(lookupds > 0 ? [connections] : []),
    {
      id: 'topics',
      label: 'Topics',
      isWide: true,
      sortBy: (node) => (node.topics ?? []).length,
      cell: (node) => <Topics node={node} />,
    },
  ]
}

function SilentLabel({ summary }: { readonly summary: NodeSummary | undefined }) {
  const since = summary?.silent_since ?? null
  if (since === null) return undefined
  return (
    <Badge tone="bad" title={summary?.error}>
      not responding since {formatClock(since).slice(0, 8)}
    </Badge>
  )
}

/** Shown only if replication is unhealthy. */
function ReplicationLabel({ summary }: { readonly summary: NodeSummary | undefined }) {
  if (!summary?.replication) return undefined
  const { tone, label, sentence } = replicationStatus(summary.replication)
  if (tone !== 'bad' && tone !== 'warn') return undefined
  return (
    <Badge tone={tone} title={sentence}>
      {label}
    </Badge>
  )
}

function vitalColumns(summaryOf: (node: NodeInfo) => NodeSummary | undefined): Column<NodeInfo>[] {
  const column = (
    id: string,
    label: string,
    valueOf: (summary: NodeSummary) => number | null,
    format: (value: number) => string,
  ): Column<NodeInfo> => {
    const read = (node: NodeInfo): number | null => {
      const summary = summaryOf(node)
      return summary === undefined ? null : valueOf(summary)
    }
    return {
      id,
      label,
      isNumber: true,
      sortBy: (node) => read(node) ?? -1,
      cell: (node) => {
        const value = read(node)
        return value === null ? '–' : format(value)
      },
    }
  }
  return [
    column('up', 'Uptime', (summary) => summary.up_ms, formatWait),
    column('memory', 'Memory', (summary) => summary.memory_bytes, formatBytes),
    column('disk', 'On disk', (summary) => summary.disk_bytes, formatBytes),
    column('free', 'Disk free', (summary) => summary.disk_free_bytes, formatBytes),
  ]
}

/** An expandable list of connections. The count is highlighted if it differs from the number of nsqlookupds. */
function LookupdConnections({
  node,
  lookupds,
}: {
  readonly node: NodeInfo
  readonly lookupds: number
}) {
  const addresses = node.remote_addresses ?? []
  return (
    <details className={styles['connections']}>
      <summary aria-label={`${plural(addresses.length, 'connection')} to nsqlookupd`}>
        <Badge tone={addresses.length === lookupds ? 'plain' : 'warn'}>{addresses.length}</Badge>
      </summary>
      <ul>
        {addresses.map((address) => (
          <li key={address}>{address}</li>
        ))}
      </ul>
    </details>
  )
}

/** Maximum number of topic names in a node's row. */
const TOPICS_SHOWN = 8

function Topics({ node }: { readonly node: NodeInfo }) {
  const all = node.topics ?? []
  // Tombstoned topics come first, so that they are not cut off.
  const topics = all.toSorted((a, b) => Number(b.tombstoned) - Number(a.tombstoned))
  return (
    <span className={styles['topics']}>
      <b>{formatCount(all.length)}</b>
      {topics.slice(0, TOPICS_SHOWN).map(({ topic, tombstoned }) => (
        <Badge
          key={topic}
          tone={tombstoned ? 'warn' : 'plain'}
          title={tombstoned ? 'this topic is currently tombstoned on this node' : undefined}
        >
          <Link to={topicPath(topic)}>{topic}</Link>
          {tombstoned ? ' tombstoned' : ''}
        </Badge>
      ))}
      {topics.length > TOPICS_SHOWN ? (
        <Link to={nodePath(addressOf(node))}>{formatCount(topics.length - TOPICS_SHOWN)} more</Link>
      ) : undefined}
    </span>
  )
}
