// Retries or drops many dead jobs at once.

import { Button, Row } from '@tsq/ui'

import type { DeadRequest } from '../../../../src/api.ts'
import { settleDead } from '../../api/actions.ts'
import { queueName } from '../../lib/jobs.ts'
import { useConfirm } from '../../state/confirm.tsx'
import { useMay } from '../../state/session.tsx'

interface DeadJobActionsProps {
  readonly request: Omit<DeadRequest, 'action'>
  /** Follows the verb on the buttons: `all 12`, `2 selected`. */
  readonly label: string
  /** Tells these buttons from those of other groups, for screen readers. */
  readonly name?: string
  readonly isDisabled?: boolean
  readonly onDone?: () => void
}

export function DeadJobActions({ request, label, name, isDisabled, onDone }: DeadJobActionsProps) {
  const confirmAction = useConfirm()
  if (!useMay('operator')) return undefined
  const queue = queueName(request)
  const { letters, error } = request
  const subject = error === undefined ? `dead jobs of ${queue}` : `the jobs that died of “${error}”`
  const button = (verb: string, action: DeadRequest['action']) => (
    <Button
      kind={action === 'drop' ? 'danger' : 'plain'}
      disabled={isDisabled}
      aria-label={name && `${verb} ${label}: ${name}`}
      onClick={() =>
        confirmAction({
          title: `${verb} ${subject}?`,
          verb,
          change: settleDead({ action, ...request }),
          typed: (letters ?? error) === undefined ? queue : undefined,
          onDone,
        })
      }
    >
      {verb} {label}
    </Button>
  )
  return (
    <Row>
      {button('Retry', 'return')}
      {button('Drop', 'drop')}
    </Row>
  )
}
