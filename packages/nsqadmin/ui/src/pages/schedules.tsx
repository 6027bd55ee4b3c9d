import { useMutation, useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { Badge, Button, Notice, Row } from '@tsq/ui'
import { formatCount, formatDate } from '@tsq/ui/format'

import type { Outcome, ScheduleRow } from '../../../src/api.ts'
import { actOnSchedule, readSchedule, type ScheduleAction } from '../api/actions.ts'
import { schedulesQuery } from '../api/queries.ts'
import { OutcomeView } from '../components/actions/outcome.tsx'
import { ScheduleForm } from '../components/actions/schedule-form.tsx'
import { Page } from '../components/layout/page.tsx'
import { type Column, Table } from '../components/tables/table.tsx'
import { Link, PausedLabel, QueryResult, Warnings } from '../components/ui.tsx'
import { nodePath, topicPath } from '../lib/routes.ts'
import { useConfirm } from '../state/confirm.tsx'
import { useMay } from '../state/session.tsx'

const SHOWN_RUNS = 3

const VERBS = { run: 'Run', pause: 'Pause', unpause: 'Resume', delete: 'Delete' } as const

const ZONE_NAMES = new Intl.DateTimeFormat(undefined, { timeZoneName: 'short' })

/** In the browser's zone, which may differ from the schedule's. */
function withZone(ms: number): string {
  const zone = ZONE_NAMES.formatToParts(ms).find(({ type }) => type === 'timeZoneName')
  return `${formatDate(ms)} ${zone?.value ?? ''}`
}

const COLUMNS: readonly Column<ScheduleRow>[] = [
  {
    id: 'name',
    label: 'Schedule',
    sortBy: ({ name }) => name,
    cell: ({ name, paused, declared, configured, error, overlaps, last = 0 }) => (
      <>
        {name} <PausedLabel isPaused={paused} />
        {declared ? <Badge title="An application declares it">from code</Badge> : undefined}
        {configured ? (
          <Badge title="It is in nsqd's configuration file">from file</Badge>
        ) : undefined}
        {error === undefined ? undefined : <Badge tone="bad">failing</Badge>}
        {overlaps !== undefined && overlaps.last > last ? (
          <Badge tone="warn">last run skipped</Badge>
        ) : undefined}
      </>
    ),
  },
  {
    id: 'topic',
    label: 'Topic',
    sortBy: ({ topic }) => topic,
    cell: ({ topic }) => <Link to={topicPath(topic)}>{topic}</Link>,
  },
  {
    id: 'when',
    label: 'When',
    cell: ({ cron, zone, every }) =>
      cron === undefined ? every && `every ${every}` : `${cron} (${zone})`,
  },
  {
    id: 'next',
    label: 'Next runs',
    title: "In your browser's time zone",
    sortBy: ({ next }) => next[0] ?? Number.MAX_SAFE_INTEGER,
    cell: ({ next }) => (
      <div>
        {next.slice(0, SHOWN_RUNS).map((ms) => (
          <div key={ms}>{withZone(ms)}</div>
        ))}
      </div>
    ),
  },
  {
    id: 'last',
    label: 'Last run',
    sortBy: ({ last }) => last ?? 0,
    cell: ({ last }) => (last === undefined ? '–' : withZone(last)),
  },
  {
    id: 'runs',
    label: 'Runs',
    isNumber: true,
    sortBy: ({ runs }) => runs,
    cell: ({ runs, overlaps }) => (
      <>
        {formatCount(runs)}
        {overlaps === undefined ? undefined : (
          <div title={`Its id was still pending, last at ${withZone(overlaps.last)}`}>
            {formatCount(overlaps.count)} skipped
          </div>
        )}
      </>
    ),
  },
  {
    id: 'owner',
    label: 'Owner',
    sortBy: ({ owner }) => owner ?? '',
    cell: ({ owner }) => (owner === undefined ? '–' : <Link to={nodePath(owner)}>{owner}</Link>),
  },
]

const keyOf = ({ name, replicated, owner }: ScheduleRow): string =>
  replicated ? name : `${name} ${owner}`

export function SchedulesPage() {
  const query = useQuery(schedulesQuery)
  const mayAct = useMay('operator')
  const [edited, setEdited] = useState<Partial<ScheduleRow>>()
  const [saved, setSaved] = useState<Outcome>()
  const reading = useMutation({ mutationFn: readSchedule, onSuccess: setEdited })
  const actions: Column<ScheduleRow> = {
    id: 'actions',
    label: 'Actions',
    cell: (schedule) => (
      <Actions schedule={schedule} onEdit={() => reading.mutate(schedule.name)} />
    ),
  }
  return (
    <Page
      title="Schedules"
      actions={mayAct ? <Button onClick={() => setEdited({})}>New Schedule</Button> : undefined}
    >
      <OutcomeView of={reading.isError ? { error: reading.error } : { data: saved }} />
      {edited === undefined ? undefined : (
        <ScheduleForm
          key={edited.name}
          schedule={edited}
          onSaved={(outcome) => {
            reading.reset()
            setSaved(outcome)
            setEdited(undefined)
          }}
          onClose={() => setEdited(undefined)}
        />
      )}
      <QueryResult query={query}>
        {({ schedules, message }) => (
          <>
            <Warnings message={message} />
            {schedules
              .filter(({ error }) => error !== undefined)
              .map((one) => (
                <Notice key={keyOf(one)} tone="bad">
                  {one.name} cannot publish: {one.error}
                </Notice>
              ))}
            {schedules.length === 0 ? (
              <Notice>No schedules. A schedule publishes a message at fixed times.</Notice>
            ) : (
              <Table
                label="Schedules"
                columns={mayAct ? [...COLUMNS, actions] : COLUMNS}
                rows={schedules}
                keyOf={keyOf}
                isStackable
              />
            )}
          </>
        )}
      </QueryResult>
    </Page>
  )
}

interface ActionsProps {
  readonly schedule: ScheduleRow
  readonly onEdit: () => void
}

function Actions({ schedule: { name, paused }, onEdit }: ActionsProps) {
  const confirmAction = useConfirm()
  const mayDelete = useMay('admin')
  const button = (action: ScheduleAction) => {
    const verb = VERBS[action]
    const change = actOnSchedule(action, name)
    return (
      <Button
        kind={action === 'delete' ? 'danger' : 'quiet'}
        aria-label={`${verb} ${name}`}
        onClick={() => confirmAction({ title: `${verb} ${name}?`, verb, change })}
      >
        {verb}
      </Button>
    )
  }
  return (
    <Row>
      {button('run')}
      {button(paused ? 'unpause' : 'pause')}
      <Button kind="quiet" aria-label={`Edit ${name}`} onClick={onEdit}>
        Edit
      </Button>
      {mayDelete ? button('delete') : undefined}
    </Row>
  )
}
