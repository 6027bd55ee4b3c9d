import { createContext, useContext } from 'react'

import type { Role, SessionResponse } from '../../../src/api.ts'
import { may } from '../lib/roles.ts'

export const SessionContext = createContext<SessionResponse | undefined>(undefined)

export function useSession(): SessionResponse {
  const session = useContext(SessionContext)
  if (session === undefined) throw new Error('useSession is used outside SessionContext')
  return session
}

export function useMay(role: Role): boolean {
  return may(useSession(), role)
}

/** Tombstones need an nsqlookupd. */
export function useMayTombstone(): boolean {
  const session = useSession()
  return may(session, 'admin') && session.lookupds.length > 0
}
