// Buttons that act on several topics or channels at once.

import { Button, Row } from '@tsq/ui'
import { formatCount, plural } from '@tsq/ui/format'

import type { BulkRequest } from '../../../../src/api.ts'
import { actOnMany, type Queue } from '../../api/actions.ts'
import { useConfirm } from '../../state/confirm.tsx'
import { useMay } from '../../state/session.tsx'
import type { Action } from './action-dialog.tsx'
import { VERBS } from './queue-actions.tsx'

/** Maximum number of targets in a bulk request. */
const BULK_LIMIT = 1000

interface BulkActionsProps {
  readonly kind: 'topic' | 'channel'
  readonly targets: readonly Queue[]
  readonly onDone: () => void
}

export function BulkActions({ kind, targets, onDone }: BulkActionsProps) {
  const confirmAction = useConfirm()
  const mayDelete = useMay('admin')
  const isTooMany = targets.length > BULK_LIMIT
  const button = (action: BulkRequest['action'], isLoss: boolean) => (
    <Button
      kind={isLoss ? 'danger' : 'plain'}
      disabled={isTooMany}
      onClick={() => confirmAction(bulkAction(action, kind, targets, onDone))}
    >
      {VERBS[action]}
    </Button>
  )
  return (
    <Row>
      <span>
        {isTooMany ? `At most ${formatCount(BULK_LIMIT)} at once` : `${targets.length} selected`}
      </span>
      {button('pause', false)}
      {button('unpause', false)}
      {button('empty', true)}
      {mayDelete ? button('delete', true) : undefined}
    </Row>
  )
}

function bulkAction(
  action: BulkRequest['action'],
  kind: BulkActionsProps['kind'],
  targets: readonly Queue[],
  onDone: () => void,
): Action {
  const count = plural(targets.length, kind)
  return {
    title: `${VERBS[action]} ${count}?`,
    verb: `${VERBS[action]} ${count}`,
    change: actOnMany({ action, targets }),
    typed: `${action} ${targets.length}`,
    onDone,
  }
}
