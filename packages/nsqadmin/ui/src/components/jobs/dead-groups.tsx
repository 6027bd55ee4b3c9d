// A channel's dead jobs by their error.

import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { Button, Panel, Row } from '@tsq/ui'
import { formatCount, formatDate } from '@tsq/ui/format'

import { deadGroupsQuery } from '../../api/queries.ts'
import { jobsPath } from '../../lib/routes.ts'
import { Link, QueryResult, Warnings } from '../ui.tsx'
import { DeadJobActions } from './dead-job-actions.tsx'
import styles from './jobs.module.css'

/** More would push the jobs off the screen. */
const FIRST_SHOWN = 5

interface DeadGroupsProps {
  readonly topic: string
  readonly channel: string
  /** The group whose jobs are listed below; empty for none. */
  readonly current: string
}

export function DeadGroups({ topic, channel, current }: DeadGroupsProps) {
  const query = useQuery(deadGroupsQuery(topic, channel))
  const [showsAll, setShowsAll] = useState(false)
  if (query.data?.count === 0) return undefined
  const all = <Link to={jobsPath({ topic, channel }, { state: 'dead' })}>List all dead jobs</Link>
  return (
    <Panel title="By error" aside={current === '' ? undefined : all}>
      <QueryResult query={query}>
        {({ groups, complete, message }) => (
          <>
            <Warnings message={message} />
            <ul aria-label="Errors" className={styles['groups']}>
              {groups.slice(0, showsAll ? undefined : FIRST_SHOWN).map((group) => {
                const { error, example, last } = group
                const count = `${complete ? '' : '≥ '}${formatCount(group.count)}`
                return (
                  <li key={error}>
                    <strong>{count}</strong>
                    <div>
                      <Link
                        to={jobsPath({ topic, channel }, { state: 'dead', error })}
                        isCurrent={error === current}
                        title={example}
                      >
                        {error}
                      </Link>
                      <p className={styles['soft']}>Last at {formatDate(last)}</p>
                    </div>
                    <DeadJobActions
                      request={{ topic, channel, error }}
                      label={count}
                      name={error}
                    />
                  </li>
                )
              })}
            </ul>
            {showsAll || groups.length <= FIRST_SHOWN ? undefined : (
              <Row>
                <Button onClick={() => setShowsAll(true)}>Show all {groups.length} errors</Button>
              </Row>
            )}
          </>
        )}
      </QueryResult>
    </Panel>
  )
}
