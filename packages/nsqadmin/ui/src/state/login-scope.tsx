// Everything that one login loads or types lives below this component, and ends with that login.

import { QueryClient, QueryClientProvider } from '@tanstack/react-query'
import { type ReactNode, useEffect, useState } from 'react'

import type { SessionResponse } from '../../../src/api.ts'
import { ApiFailure } from '../api/client.ts'
import { SessionContext } from './session.tsx'

export function newQueryClient(): QueryClient {
  return new QueryClient({
    defaultOptions: {
      queries: {
        // Retry only requests that got no error response.
        retry: (failures, error) =>
          failures < 2 && !(error instanceof ApiFailure && error.status >= 400),
        refetchOnWindowFocus: false,
        staleTime: 1000,
        networkMode: 'always',
      },
      // By default, a change that is made offline waits, and is sent unseen when the network is back.
      mutations: { networkMode: 'always' },
    },
  })
}

interface LoginScopeProps {
  readonly session: SessionResponse
  readonly children: ReactNode
}

/** Another user, role or login gets a new cache and new components. A late response goes to the old cache. */
export function LoginScope({ session, children }: LoginScopeProps) {
  const { user, role, csrf_token: token } = session
  return (
    <SessionContext value={session}>
      <OwnCache key={JSON.stringify([user, role, token])}>{children}</OwnCache>
    </SessionContext>
  )
}

function OwnCache({ children }: Pick<LoginScopeProps, 'children'>) {
  const [queries] = useState(newQueryClient)
  useEffect(() => () => queries.clear(), [queries])
  return <QueryClientProvider client={queries}>{children}</QueryClientProvider>
}
