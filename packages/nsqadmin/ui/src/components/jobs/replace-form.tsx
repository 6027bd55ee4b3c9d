// Edits a pending job, starting from what it has now.

import { useState } from 'react'
import { Button, Field, inputClass, monoInputClass, Notice, Row } from '@tsq/ui'
import { formatDate } from '@tsq/ui/format'

import type { JobDetail } from '../../../../src/queue-api.ts'
import { replaceMessage } from '../../api/actions.ts'
import { readBody } from '../../lib/messages/body.ts'
import { useConfirm } from '../../state/confirm.tsx'

interface ReplaceFormProps {
  readonly topic: string
  readonly publishId: string
  readonly job: Pick<JobDetail, 'id' | 'content'>
  /** Undefined for a job that is due. */
  readonly dueMs: number | undefined
  readonly onDone?: () => void
}

export function ReplaceForm({ topic, publishId, job, dueMs, onDone }: ReplaceFormProps) {
  const confirmAction = useConfirm()
  const { content } = job
  const text = content?.truncated === false ? readBody(content.body_base64, false).text : undefined
  const currentDue = dueMs === undefined ? '' : formatDate(dueMs).replace(' ', 'T')
  // The id is that of the job whose data the user has edited, even if the page has since loaded another.
  const [draft, setDraft] = useState<{ id: string; body?: string; due?: string }>()
  const edit = (changes: object): void => setDraft({ id: job.id, ...draft, ...changes })
  const confirm = ({ id, body = text ?? '', due }: NonNullable<typeof draft>): void =>
    confirmAction({
      title: `Replace ${publishId}?`,
      verb: 'Replace',
      change: replaceMessage({
        topic,
        publish_id: publishId,
        if_id: id,
        body,
        ...(due !== undefined && { defer_ms: Math.max(0, Date.parse(due) - Date.now() || 0) }),
      }),
      onDone({ status }) {
        if (status === 'done') setDraft(undefined)
        onDone?.()
      },
    })
  if (text === undefined)
    return (
      <Notice>
        Its data is too large or binary, and cannot be edited here. Use <code>tsq replace</code>.
      </Notice>
    )
  return (
    <>
      <Field label="New data" hint="Its key and options stay as they are.">
        <textarea
          className={monoInputClass}
          rows={5}
          value={draft?.body ?? text}
          onChange={(event) => edit({ body: event.target.value })}
          spellCheck={false}
        />
      </Field>
      <Field label="Due" hint="In your time zone. Empty for at once.">
        <input
          className={inputClass}
          type="datetime-local"
          step={1}
          value={draft?.due ?? currentDue}
          onChange={(event) => edit({ due: event.target.value })}
        />
      </Field>
      <Row>
        <Button
          disabled={draft === undefined || draft.body?.trim() === ''}
          onClick={() => confirm(draft!)}
        >
          Replace
        </Button>
        {draft === undefined ? undefined : (
          <Button kind="quiet" onClick={() => setDraft(undefined)}>
            Start again
          </Button>
        )}
      </Row>
    </>
  )
}
