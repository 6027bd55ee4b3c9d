// Shows a preview or an outcome. The server has worded both, for the command line and the audit log too.

import { Notice, type Tone } from '@tsq/ui'
import { useEffect, useRef } from 'react'

import type { Outcome, Preview } from '../../../../src/api.ts'
import { asSentence, explain } from '../../lib/explain.ts'
import { errorText } from '../ui.tsx'
import styles from './outcome.module.css'

export const OUTCOME_TONES: Readonly<Record<Outcome['status'], Tone>> = {
  done: 'good',
  unchanged: 'warn',
  partial: 'warn',
  failed: 'bad',
}

/** The nodes that a preview or outcome lacks, and its side effects. */
export function Remarks({ gaps, notes }: Pick<Preview, 'gaps' | 'notes'>) {
  return (
    <>
      {gaps.length === 0 ? undefined : (
        <Notice tone="warn">{gaps.map((gap) => asSentence(explain(gap))).join('\n')}</Notice>
      )}
      {notes.length === 0 ? undefined : (
        <ul className={styles['notes']}>
          {[...new Set(notes)].map((note) => (
            <li key={note}>{asSentence(explain(note))}</li>
          ))}
        </ul>
      )}
    </>
  )
}

interface OutcomeViewProps {
  /** A request that may not have ended yet. */
  readonly of: { readonly data?: Outcome | undefined; readonly error?: unknown }
}

export function OutcomeView({ of: { data, error } }: OutcomeViewProps) {
  const status = useRef<HTMLDivElement>(null)
  // A long form ends below the window, where the user would miss the result.
  useEffect(() => {
    if (data !== undefined || error) status.current?.scrollIntoView({ block: 'nearest' })
  }, [data, error])
  return (
    <div role="status" ref={status} className={styles['outcome']} data-status={data?.status}>
      {error ? <Notice tone="bad">{errorText(error)}</Notice> : undefined}
      {data === undefined ? undefined : (
        <>
          <Notice tone={OUTCOME_TONES[data.status]}>{data.summary}</Notice>
          <Remarks {...data} />
        </>
      )}
    </div>
  )
}
