// Small components that depend on nsqadmin's routes or API.

import type { MouseEvent, ReactNode } from 'react'
import { Badge, Notice } from '@tsq/ui'
import { plural } from '@tsq/ui/format'
import styles from '@tsq/ui/ui.module.css'

import type { Warning } from '../../../src/api.ts'
import { basePath } from '../api/base-path.ts'
import { ApiFailure } from '../api/client.ts'
import { explain } from '../lib/explain.ts'
import { navigate, useParams } from '../state/location.ts'

interface LinkProps {
  /** A path of the page, without the base path. */
  readonly to: string
  readonly children: ReactNode
  readonly className?: string | undefined
  readonly isCurrent?: boolean
  readonly title?: string | undefined
}

/** Navigates without a page load. Clicks that open a new tab or window are left to the browser. */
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

/** More notices would push the errors, and the page's content, off the screen. */
const MAX_OPEN_NOTICES = 3

/** Shows the errors and warnings, and the first notices, which are the most urgent. The others are folded. */
export function Notices({ warnings }: { readonly warnings: readonly Warning[] }) {
  const folded = warnings.filter(({ notice }) => notice === true).slice(MAX_OPEN_NOTICES)
  return (
    <>
      <NoticeList warnings={warnings.filter((one) => !folded.includes(one))} />
      {folded.length === 0 ? undefined : (
        <details>
          <summary>{plural(folded.length, 'more notice')}</summary>
          <NoticeList warnings={folded} />
        </details>
      )}
    </>
  )
}

function NoticeList({ warnings }: { readonly warnings: readonly Warning[] }) {
  return warnings.map(({ level, notice, text, next, link }) => (
    <Notice key={text} tone={notice === true ? 'plain' : TONES[level]}>
      {next === undefined ? text : `${text.replace(/\.$/, '')}. ${next}`}{' '}
      {link === undefined ? undefined : <Link to={link}>View</Link>}
    </Notice>
  ))
}

/** Shows the server's warning, if any, such as that a node is unreachable. */
export function Warnings({ message }: { readonly message: string | undefined }) {
  if (!message) return undefined
  const text = explain(message)
  const isPartial = text.includes(' is not responding (')
  return (
    <Notice tone="warn">
      {text}
      {isPartial ? ' This page shows its data only where another server has it.' : ''}
    </Notice>
  )
}

export function errorText(error: unknown): string {
  return explain(error instanceof Error ? error.message : String(error))
}

interface QueryResultProps<Data> {
  readonly query: {
    readonly data: Data | undefined
    readonly error: unknown
    readonly isPending: boolean
  }
  readonly children: (data: Data) => ReactNode
  /** Shown instead of the error for a 404 response. */
  readonly missing?: ReactNode
}

/** Renders a query's data, with its error or loading state. */
export function QueryResult<Data>({ query, children, missing }: QueryResultProps<Data>) {
  const { data, error } = query
  const isMissing = error instanceof ApiFailure && error.status === 404
  if (isMissing && missing !== undefined) return missing
  return (
    <>
      {error ? <Notice tone="bad">{errorText(error)}</Notice> : undefined}
      {data === undefined ? undefined : children(data)}
      {query.isPending ? <Loading /> : undefined}
    </>
  )
}

export function Loading() {
  return (
    <p className={styles['loading']} role="status">
      Loading…
    </p>
  )
}

interface View {
  readonly view: string
  readonly label: string
  readonly isAvailable: boolean
}

/** The view that the URL selects, or else the first, and tabs that link to all available views of the page at `path`. */
export function useViews(label: string, path: string, all: readonly View[]) {
  const [params] = useParams()
  const views = all.filter(({ isAvailable }) => isAvailable)
  const { view } = views.find((one) => one.view === params.get('view')) ?? views[0]!
  if (views.length < 2) return { view, tabs: undefined }
  const tabs = (
    <nav aria-label={label} className={styles['tabs']}>
      {views.map((one, i) => (
        <Link
          key={one.view}
          to={i === 0 ? path : `${path}?view=${one.view}`}
          className={styles['tab']}
          isCurrent={one.view === view}
        >
          {one.label}
        </Link>
      ))}
    </nav>
  )
  return { view, tabs }
}
