import { skipToken, useQuery, useQueryClient } from '@tanstack/react-query'
import { useReducer } from 'react'

const REMEMBER_MS = 30 * 60_000

/** Like `useState`, but the value outlasts the component, so that Back finds it. It ends with the login's cache. */
export function useRemembered<T>(key: readonly unknown[], initial: T): [T, (value: T) => void] {
  const queries = useQueryClient()
  const queryKey = ['remembered', ...key]
  const { data } = useQuery<T>({ queryKey, queryFn: skipToken, gcTime: REMEMBER_MS })
  // The cache notifies later, and a checkbox must change within its click.
  const [, render] = useReducer((count: number) => count + 1, 0)
  const set = (value: T): void => {
    queries.setQueryData(queryKey, value)
    render()
  }
  return [data ?? initial, set]
}
