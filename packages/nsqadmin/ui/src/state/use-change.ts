// Sends changes, so that each is sent once, at once, and its outcome is seen.

import { useMutation, useQueryClient } from '@tanstack/react-query'
import { createContext, useContext, useEffect, useRef } from 'react'

import type { Outcome } from '../../../src/api.ts'
import { type Change, send } from '../api/actions.ts'
import { liveQueries } from '../api/queries.ts'

export interface Ending {
  readonly data?: Outcome | undefined
  readonly error?: unknown
}

/** Shows how a change has ended whose form the user has left. */
export const LateEndingContext = createContext<(ending: Ending) => void>(() => {})

/** @param onOutcome called after the page's data has been requested again. */
export function useChange(onOutcome?: (outcome: Outcome) => void) {
  const queries = useQueryClient()
  const showLate = useContext(LateEndingContext)
  const isMounted = useRef(false)
  // `isPending` changes only with the next render, which a second click may precede.
  const isSent = useRef(false)
  useEffect(() => {
    isMounted.current = true
    return () => void (isMounted.current = false)
  }, [])
  const { mutate, data, error, isPending, reset } = useMutation({
    mutationFn: send,
    onSettled(outcome, failure) {
      isSent.current = false
      void queries.invalidateQueries(liveQueries('dead', 'dead-groups', 'peek', 'jobs', 'features'))
      if (!isMounted.current) showLate({ data: outcome, error: failure })
      else if (outcome !== undefined) onOutcome?.(outcome)
    },
  })
  const sendOnce = (change: Change): void => {
    if (isSent.current) return
    isSent.current = true
    mutate(change)
  }
  return { send: sendOnce, data, error, isPending, reset }
}
