// One message: its metadata, and its body as JSON, text or hex. The body is never rendered as HTML.

import { useMemo, useState, type ReactNode } from 'react'
import { Button, classes, Segments } from '@tsq/ui'
import { formatBytes, formatDate, formatRecent, millisecondsOf } from '@tsq/ui/format'

import type { PeekedMessage, TailedMessage } from '../../../../src/api.ts'
import {
  type Body,
  type BodyFormat,
  previewOf,
  readBody,
  showBody,
} from '../../lib/messages/body.ts'
import styles from './messages.module.css'

const LABELS = { json: 'JSON', text: 'Text', hex: 'Hex' } as const

interface MessageProps {
  readonly message: TailedMessage & Pick<PeekedMessage, 'headers'>
  readonly labels?: ReactNode
  /** Extra content for the expanded view. */
  readonly details?: ReactNode
  readonly onToggle?: (isOpen: boolean) => void
}

/** @param props.action a button at the end of the line. */
export function Message({ action, ...props }: MessageProps & { readonly action?: ReactNode }) {
  return (
    <li className={styles['message']}>
      <MessageDetails {...props} />
      {action}
    </li>
  )
}

/** A one-line summary that expands on click. */
export function MessageDetails({ message, labels, details, onToggle }: MessageProps) {
  const { body_base64: base64, truncated } = message
  const body = useMemo(() => readBody(base64, truncated), [base64, truncated])
  const [isOpen, setIsOpen] = useState(false)
  return (
    <details
      onToggle={({ currentTarget: { open } }) => {
        setIsOpen(open)
        onToggle?.(open)
      }}
    >
      <summary className={styles['line']}>
        <time>{formatRecent(millisecondsOf(message.timestamp_ns))}</time>
        {labels}
        <code className={styles['preview']}>{previewOf(body)}</code>
        <span>{formatBytes(message.body_bytes)}</span>
      </summary>
      {isOpen ? <Opened message={message} body={body} details={details} /> : undefined}
    </details>
  )
}

interface OpenedProps extends Omit<MessageProps, 'labels' | 'onToggle'> {
  readonly body: Body
}

function Opened({ message, body, details }: OpenedProps) {
  const [selected, setSelected] = useState<BodyFormat>()
  const format = body.formats.find((one) => one === selected) ?? body.formats[0]!
  return (
    <>
      <div className={styles['head']}>
        <code>{message.id}</code>
        <span>{formatDate(millisecondsOf(message.timestamp_ns))}</span>
        {details === undefined ? <span>attempts {message.attempts}</span> : undefined}
        <span>{message.node}</span>
        <span className={styles['formats']}>
          <Segments
            label="Show the body as"
            value={format}
            choices={body.formats.map((value) => ({ value, label: LABELS[value] }))}
            onChoose={setSelected}
          />{' '}
          {/* Browsers give the clipboard only to pages that came over HTTPS or from this machine. */}
          {'clipboard' in navigator ? (
            <Button
              kind="quiet"
              onClick={() => void navigator.clipboard.writeText(showBody(body, format))}
            >
              Copy
            </Button>
          ) : undefined}
        </span>
      </div>
      {details === undefined ? undefined : <div className={styles['story']}>{details}</div>}
      <Headers headers={message.headers ?? {}} />
      <Text body={body} format={format} isTruncated={message.truncated} />
    </>
  )
}

/** The headers and the body of a message that is shown by itself. */
export function MessageContent({
  message,
}: {
  readonly message: Pick<PeekedMessage, 'headers' | 'body_base64' | 'truncated'>
}) {
  const body = readBody(message.body_base64, message.truncated)
  return (
    <div className={styles['list']}>
      <Headers headers={message.headers ?? {}} />
      <Text body={body} format={body.formats[0]!} isTruncated={message.truncated} />
    </div>
  )
}

function Text({
  body,
  format,
  isTruncated,
}: {
  readonly body: Body
  readonly format: BodyFormat
  readonly isTruncated: boolean
}) {
  const shown = useMemo(() => showBody(body, format), [body, format])
  return (
    // Scrolled by keyboard as well, hence the tab stop.
    // oxlint-disable-next-line jsx-a11y/no-noninteractive-tabindex
    <pre className={classes(styles['body'], format === 'hex' && styles['hex'])} tabIndex={0}>
      {shown}
      {isTruncated ? `\n… the first ${formatBytes(body.bytes.length)} of it` : ''}
    </pre>
  )
}

function Headers({ headers }: { readonly headers: Readonly<Record<string, unknown>> }) {
  const entries = Object.entries(headers)
  if (entries.length === 0) return undefined
  return (
    <dl className={styles['headers']} aria-label="Headers">
      {entries.map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{typeof value === 'string' ? value : JSON.stringify(value)}</dd>
        </div>
      ))}
    </dl>
  )
}

export function MessageList({ children }: { readonly children: ReactNode }) {
  return <ul className={styles['list']}>{children}</ul>
}
