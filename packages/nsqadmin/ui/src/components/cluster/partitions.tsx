import { Badge } from '@tsq/ui'
import { formatCount } from '@tsq/ui/format'

import type { Partition } from '../../../../src/api.ts'
import { formatWait } from '../../lib/stats/lag.ts'
import { nodePath } from '../../lib/routes.ts'
import { Section } from '../layout/page.tsx'
import { Table, type Column } from '../tables/table.tsx'
import { Link } from '../ui.tsx'

const COLUMNS: readonly Column<Partition>[] = [
  { id: 'partition', label: 'Partition', cell: ({ partition }) => String(partition) },
  {
    id: 'leader',
    label: 'Leader',
    cell: ({ leader }) =>
      leader === null ? (
        <Badge tone="bad">no leader</Badge>
      ) : (
        <Link to={nodePath(leader)}>{leader}</Link>
      ),
  },
  {
    id: 'depth',
    label: 'Depth',
    title: 'Waiting messages, counted once per channel',
    isNumber: true,
    cell: ({ depth, last_known: last }) => {
      if (last === undefined) return depth === null ? '–' : formatCount(depth)
      return (
        <>
          <Badge tone="warn">{`stale for ${formatWait(last.age_ms)}`}</Badge>{' '}
          {formatCount(last.depth)}
        </>
      )
    },
  },
  {
    id: 'lag',
    label: 'Lag',
    title: 'Age of the oldest waiting message',
    isNumber: true,
    cell: ({ depth, oldest_ms: ms }) => (ms === null || depth === 0 ? '–' : formatWait(ms)),
  },
]

const UNDIVIDED_COLUMNS: readonly Column<Partition>[] = [
  { id: 'log', label: 'Messages', cell: ({ retired }) => (retired ? 'earlier' : 'current') },
  ...COLUMNS.slice(1),
]

export function Partitions({
  partitions = [],
}: {
  readonly partitions?: readonly Partition[] | undefined
}) {
  if (partitions.length === 0) return undefined
  const isDivided = partitions.filter(({ retired }) => !retired).length > 1
  return (
    <Section title={isDivided ? 'Partitions' : 'Leader'}>
      <Table
        label={isDivided ? 'Partitions of this topic' : 'Leader of this topic'}
        prefix="partitions."
        columns={isDivided ? COLUMNS : UNDIVIDED_COLUMNS}
        rows={partitions}
        keyOf={({ partition }) => String(partition)}
      />
    </Section>
  )
}
