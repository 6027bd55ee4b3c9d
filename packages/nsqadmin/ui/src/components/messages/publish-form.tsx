import { useState, type FormEvent } from 'react'
import { Button, Field, inputClass, monoInputClass, Panel, TextInput } from '@tsq/ui'
import { formatBytes, formatDuration } from '@tsq/ui/format'
import { indentJson } from '@tsq/daemon/json'

import { publish } from '../../api/actions.ts'
import { parseHeaderLines } from '../../lib/messages/header-lines.ts'
import { useChange } from '../../state/use-change.ts'
import { OutcomeView } from '../actions/outcome.tsx'
import styles from './messages.module.css'

interface PublishFormProps {
  readonly topic: string
  readonly nodes: readonly string[]
}

export function PublishForm({ topic, nodes }: PublishFormProps) {
  const [body, setBody] = useState('')
  const [key, setKey] = useState('')
  const [headerLines, setHeaderLines] = useState('')
  const [delay, setDelay] = useState('')
  const [node, setNode] = useState('')
  const [sent, setSent] = useState(0)
  const delayMs = Math.round(Number(delay) * 1000)
  const headers = parseHeaderLines(headerLines)
  const isMalformed = typeof headers === 'string'
  const sending = useChange(() => setSent((count) => count + 1))
  const submit = (event: FormEvent): void => {
    event.preventDefault()
    sending.send(
      publish({
        topic,
        body,
        ...(key !== '' && { key }),
        ...(!isMalformed && { headers }),
        ...(node !== '' && { node }),
        ...(delayMs > 0 && { defer_ms: delayMs }),
      }),
    )
  }
  const bytes = new TextEncoder().encode(body).length
  const pretty = indentJson(body)
  return (
    <Panel title="Publish a message">
      <form onSubmit={submit} className={styles['form']}>
        <Field label="Body" hint={`${formatBytes(bytes)}${pretty === undefined ? '' : ', JSON'}`}>
          <textarea
            className={monoInputClass}
            rows={8}
            value={body}
            onChange={(event) => setBody(event.target.value)}
            spellCheck={false}
          />
        </Field>
        <Field label="Headers" hint={isMalformed ? headers : 'Optional. One name: value per line.'}>
          <textarea
            className={monoInputClass}
            rows={3}
            value={headerLines}
            aria-invalid={isMalformed}
            onChange={(event) => setHeaderLines(event.target.value)}
            spellCheck={false}
          />
        </Field>
        <div className={styles['tools']}>
          <Field label="Ordering key">
            <TextInput isMono value={key} onText={setKey} />
          </Field>
          <Field label="Delay in seconds">
            <input
              className={inputClass}
              type="number"
              min="0"
              step="any"
              placeholder="0"
              value={delay}
              onChange={(event) => setDelay(event.target.value)}
            />
          </Field>
          <Field label="Node">
            <select
              className={inputClass}
              value={node}
              onChange={(event) => setNode(event.target.value)}
            >
              <option value="">Any node</option>
              {nodes.map((one) => (
                <option key={one}>{one}</option>
              ))}
            </select>
          </Field>
          <Button
            type="submit"
            kind="primary"
            disabled={bytes === 0 || isMalformed || sending.isPending}
          >
            {delayMs > 0 ? `Publish in ${formatDuration(delayMs * 1e6)}` : 'Publish'}
          </Button>
          {pretty === undefined || pretty === body ? undefined : (
            <Button onClick={() => setBody(pretty)}>Indent JSON</Button>
          )}
        </div>
      </form>
      <OutcomeView of={sending} />
      {sent > 1 ? <p>{sent} so far.</p> : undefined}
    </Panel>
  )
}
