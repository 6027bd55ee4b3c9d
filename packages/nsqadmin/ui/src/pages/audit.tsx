import { useQuery } from '@tanstack/react-query'
import { useMemo } from 'react'
import { Badge, Notice, Row } from '@tsq/ui'
import { formatDate } from '@tsq/ui/format'

import type { AuditEntry } from '../../../src/api.ts'
import { auditQuery } from '../api/queries.ts'
import { OUTCOME_TONES, Remarks } from '../components/actions/outcome.tsx'
import { FilterBox } from '../components/tables/filter-box.tsx'
import { Page } from '../components/layout/page.tsx'
import { Table, type Column } from '../components/tables/table.tsx'
import { QueryResult, Link, Warnings } from '../components/ui.tsx'
import { explain } from '../lib/explain.ts'
import { textFilter } from '../lib/tables/filter.ts'
import { channelPath, nodePath, topicPath } from '../lib/routes.ts'
import { useParams } from '../state/location.ts'

interface Entry extends AuditEntry {
  readonly key: string
}

const COLUMNS: readonly Column<Entry>[] = [
  { id: 'time', label: 'Time', sortBy: ({ time }) => time, cell: ({ time }) => formatDate(time) },
  { id: 'user', label: 'User', sortBy: ({ user }) => user, cell: ({ user }) => user || '–' },
  { id: 'remote', label: 'From', sortBy: ({ remote }) => remote, cell: ({ remote }) => remote },
  { id: 'action', label: 'Action', sortBy: ({ action }) => action, cell: ({ action }) => action },
  {
    id: 'on',
    label: 'On',
    sortBy: ({ topic }) => topic ?? '',
    cell: (entry) => <On entry={entry} />,
  },
  {
    id: 'result',
    label: 'Result',
    isWide: true,
    sortBy: ({ ok }) => Number(ok),
    cell: (entry) => <Result {...entry} />,
  },
]

const STATUS_LABELS = {
  done: 'done',
  unchanged: 'no change',
  partial: 'partly done',
  failed: 'failed',
} as const

/** Logins, tails and the entries of earlier releases have no outcome. */
function Result({ ok, message, detail, outcome }: AuditEntry) {
  if (outcome === undefined) {
    return (
      <>
        <Badge tone={ok ? 'good' : 'bad'}>{ok ? 'ok' : 'failed'}</Badge> {explain(message)}
      </>
    )
  }
  const { status, summary, notes, gaps } = outcome
  const warning = status === 'done' && notes.length > 0 ? ', with a warning' : ''
  return (
    <div>
      <Badge tone={OUTCOME_TONES[status]}>{STATUS_LABELS[status] + warning}</Badge>{' '}
      {explain(summary)}{' '}
      {detail === undefined || summary.includes(detail) ? undefined : <code>{detail}</code>}
      <Remarks gaps={gaps} notes={notes} />
    </div>
  )
}

function On({ entry: { topic, channel, node } }: { readonly entry: AuditEntry }) {
  return (
    <>
      {topic === undefined ? undefined : <Link to={topicPath(topic)}>{topic}</Link>}
      {topic === undefined || channel === undefined ? undefined : (
        <>
          {' / '}
          <Link to={channelPath(topic, channel)}>{channel}</Link>
        </>
      )}
      {node === undefined ? undefined : (
        <>
          {' on '}
          <Link to={nodePath(node)}>{node}</Link>
        </>
      )}
    </>
  )
}

function textOf(entry: AuditEntry): string {
  const { user, remote, action, topic, channel, node, message, outcome } = entry
  return [user, remote, action, topic, channel, node, message, outcome?.summary].join(' ')
}

export function AuditPage() {
  const audit = useQuery(auditQuery)
  return (
    <Page title="Audit log">
      <QueryResult query={audit}>
        {({ entries, message }) => (
          <>
            <Warnings message={message} />
            {entries.length === 0 ? (
              <Notice>No actions yet.</Notice>
            ) : (
              <Entries entries={entries} />
            )}
          </>
        )}
      </QueryResult>
    </Page>
  )
}

function Entries({ entries }: { readonly entries: readonly AuditEntry[] }) {
  const [params] = useParams()
  const query = params.get('q') ?? ''
  const filter = useMemo(() => textFilter(query), [query])
  // Entries have no id, so the index distinguishes those from the same millisecond.
  const rows = useMemo(
    () =>
      entries
        .map((entry, i) => ({ ...entry, key: `${entry.time} ${entries.length - i}` }))
        .filter((entry) => filter.matches(textOf(entry))),
    [entries, filter],
  )
  return (
    <>
      <Row>
        <FilterBox label="Filter the log" error={filter.error} />
      </Row>
      <Table
        label="Audit log, newest first"
        columns={COLUMNS}
        rows={rows}
        keyOf={({ key }) => key}
        isStackable
      />
    </>
  )
}
