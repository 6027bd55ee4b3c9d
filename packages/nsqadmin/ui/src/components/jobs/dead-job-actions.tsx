// Retries or drops many dead jobs at once.

import { Button, Row } from '@tsq/ui'
import { plural } from '@tsq/ui/format'

import type { ActionResult, DeadRequest } from '../../../../src/api.ts'
import type { ListedJob } from '../../../../src/queue-api.ts'
import { settleDead } from '../../api/actions.ts'
import type { JobSelection } from '../../api/queries.ts'
import { queueName } from '../../lib/jobs.ts'
import { useConfirm } from '../../state/confirm.tsx'

interface DeadJobActionsProps {
  readonly selection: JobSelection
  /** The jobs that the user has ticked. Without any, the buttons act on all that match the filter. */
  readonly jobs: readonly ListedJob[]
}

export function DeadJobActions({ selection, jobs }: DeadJobActionsProps) {
  const confirmAction = useConfirm()
  const { topic, channel, name, where } = selection
  // nsqd cannot return or drop dead letters by name, so "all" would include jobs that are not listed.
  const isAll = jobs.length === 0 && name === ''
  const isDisabled = jobs.length === 0 && !isAll
  const all = where === '' ? 'all' : 'all matching'
  const label = isAll ? all : `${jobs.length} selected`
  const subject = `${isAll ? `${all} dead jobs` : plural(jobs.length, 'dead job')} of ${queueName(selection)}`
  const letters = jobs.map(({ node, id }) => ({ node, id }))
  const target = { topic, channel, ...(isAll ? where !== '' && { where } : { letters }) }
  const retry = (): void =>
    confirmAction({
      title: `Retry ${subject}?`,
      text: 'Each goes back to the queue, and its attempts start again.',
      verb: 'Retry',
      run: () => settle({ action: 'return', ...target }),
    })
  const drop = (): void =>
    confirmAction({
      title: `Drop ${subject}?`,
      text: "Each is discarded with its data. This can't be undone.",
      verb: 'Drop',
      isDestructive: true,
      ...(isAll && { typed: queueName(selection) }),
      run: () => settle({ action: 'drop', ...target }),
    })
  return (
    <Row>
      <Button disabled={isDisabled} onClick={retry}>
        Retry {label}
      </Button>
      <Button kind="danger" disabled={isDisabled} onClick={drop}>
        Drop {label}
      </Button>
    </Row>
  )
}

/** A request has a time limit, so it may leave some jobs, which the result must say. */
async function settle(request: DeadRequest): Promise<ActionResult> {
  const { left, ...result } = await settleDead(request)
  if (left === 0) return result
  return { ...result, message: `${result.message}\nStill dead: ${plural(left, 'job')}.`.trim() }
}
