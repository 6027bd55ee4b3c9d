// The nodes that every figure lacks.

import { useQuery } from '@tanstack/react-query'
import { Notice } from '@tsq/ui'
import { formatDate, plural } from '@tsq/ui/format'

import type { Absence } from '../../../../src/api.ts'
import { absencesQuery } from '../../api/queries.ts'
import { reasonOf } from '../../lib/explain.ts'

const MAX_NAMED = 5

export function useAbsences(): readonly Absence[] {
  return useQuery(absencesQuery).data?.nodes ?? []
}

/** Stands on every page, so that no page has to remember it. */
export function Absences() {
  const absences = useAbsences()
  if (absences.length === 0) return undefined
  const more = absences.length - MAX_NAMED
  return (
    <section aria-label="Missing nodes">
      <Notice tone="warn">
        <strong>The figures and lists lack {plural(absences.length, 'node')}.</strong>
        {absences.slice(0, MAX_NAMED).map(({ node, reason, since, has_left: hasLeft }) => (
          <p key={node}>
            {node} is missing{since === null ? '' : ` since ${formatDate(since)}`}:{' '}
            {reasonOf(reason)}.
            {hasLeft ? (
              <>
                {' '}
                Start it again, or run <code>tsq forget {node}</code> if it is gone for good.
              </>
            ) : undefined}
          </p>
        ))}
        {more > 0 ? (
          <p>
            And {more} more, which <code>tsq status</code> names.
          </p>
        ) : undefined}
      </Notice>
    </section>
  )
}
