import { classes, Row } from '@tsq/ui'

import type { JobState, QueueRow } from '../../../../src/queue-api.ts'
import { countText, JOB_STATES, queueName, STATE_LABELS } from '../../lib/jobs.ts'
import { channelPath, jobsPath } from '../../lib/routes.ts'
import { type Column, Table } from '../tables/table.tsx'
import { Link } from '../ui.tsx'
import styles from './jobs.module.css'
import { QueueLabels } from './labels.tsx'

function stateColumn(state: JobState): Column<QueueRow> {
  return {
    id: state,
    label: STATE_LABELS[state],
    isNumber: true,
    sortBy: (queue) => queue[state] ?? -1,
    cell: (queue) =>
      queue[state] ? (
        <Link
          to={jobsPath(queue, { state })}
          className={classes(state === 'dead' && styles['bad'])}
        >
          {countText(queue, state)}
        </Link>
      ) : (
        <span className={styles['soft']}>{countText(queue, state)}</span>
      ),
  }
}

const COLUMNS: readonly Column<QueueRow>[] = [
  {
    id: 'queue',
    label: 'Queue',
    sortBy: queueName,
    cell: (queue) => <Link to={channelPath(queue.topic, queue.channel)}>{queueName(queue)}</Link>,
  },
  {
    id: 'status',
    label: 'Status',
    cell: (queue) => (
      <Row>
        <QueueLabels queue={queue} />
      </Row>
    ),
  },
  ...JOB_STATES.map(stateColumn),
]

export function QueueTable({ queues }: { readonly queues: readonly QueueRow[] }) {
  return (
    <Table
      label="Queues"
      prefix="queues."
      columns={COLUMNS}
      rows={queues}
      keyOf={queueName}
      isStackable
    />
  )
}
