// Small components that depend on nsqadmin's routes or API.

import type { MouseEvent, ReactNode } from 'react'
import { Badge, Notice } from '@tsq/ui'
import styles from '@tsq/ui/ui.module.css'

import type { Warning } from '../../../src/api.ts'
import { basePath } from '../api/base-path.ts'
import { ApiFailure } from '../api/client.ts'
import { explain } from '../lib/explain.ts'
import { navigate } from '../state/location.ts'

interface LinkProps {
  /** A path of the page, without the base path. */
  readonly to: string
  readonly children: ReactNode
  readonly className?: string | undefined
  readonly isCurrent?: boolean
  readonly title?: string | undefined
}

/** Goes in place; a click that asks for a new tab or window is left to the browser. */
export function Link({ to, children, className, isCurrent = false, title }: LinkProps) {
  const follow = (event: MouseEvent): void => {
    if (event.ctrlKey || event.metaKey || event.shiftKey || event.altKey || event.button !== 0)
      return
    event.preventDefault()
    navigate(to)
  }
  return (
    <a
      href={basePath + to}
      onClick={follow}
      className={className}
      title={title}
      aria-current={isCurrent ? 'page' : undefined}
    >
      {children}
    </a>
  )
}

export function PausedLabel({ isPaused }: { readonly isPaused: boolean }) {
  return isPaused ? <Badge tone="warn">paused</Badge> : undefined
}

const TONES = { error: 'bad', warning: 'warn', done: 'good' } as const

/** What an operator should look at, a notice each. */
export function Notices({ warnings }: { readonly warnings: readonly Warning[] }) {
  return warnings.map(({ level, text, link }) => (
    <Notice key={text} tone={TONES[level]}>
      {text} {link === undefined ? undefined : <Link to={link}>Look</Link>}
    </Notice>
  ))
}

/** The server's warning, when it has one: some did not answer, and what is shown lacks what they have. */
export function Warnings({ message }: { readonly message: string | undefined }) {
  if (!message) return undefined
  const text = explain(message)
  const isPart = text.includes(' does not answer (')
  return (
    <Notice tone="warn">
      {text}
      {isPart ? ' What is shown here is without it.' : ''}
    </Notice>
  )
}

export function errorText(error: unknown): string {
  return explain(error instanceof Error ? error.message : String(error))
}

interface AskedProps<Data> {
  readonly query: {
    readonly data: Data | undefined
    readonly error: unknown
    readonly isPending: boolean
  }
  readonly children: (data: Data) => ReactNode
  /** What to say instead of the server's words when there is no such thing. */
  readonly missing?: ReactNode
}

/** What a query answered; an error beside what was known before, or in place of it. */
export function Asked<Data>({ query, children, missing }: AskedProps<Data>) {
  const { data, error } = query
  const isMissing = error instanceof ApiFailure && error.status === 404
  if (isMissing && missing !== undefined) return missing
  return (
    <>
      {error ? <Notice tone="bad">{errorText(error)}</Notice> : undefined}
      {data === undefined ? undefined : children(data)}
      {query.isPending ? (
        <p className={styles['loading']} role="status">
          Loading…
        </p>
      ) : undefined}
    </>
  )
}

interface TabsProps {
  readonly label: string
  readonly tabs: readonly {
    readonly to: string
    readonly label: string
    readonly isCurrent: boolean
  }[]
}

/** Views of one thing, each with an address of its own; nothing where there is but one. */
export function Tabs({ label, tabs }: TabsProps) {
  if (tabs.length < 2) return undefined
  return (
    <nav aria-label={label} className={styles['tabs']}>
      {tabs.map((tab) => (
        <Link key={tab.to} to={tab.to} className={styles['tab']} isCurrent={tab.isCurrent}>
          {tab.label}
        </Link>
      ))}
    </nav>
  )
}
