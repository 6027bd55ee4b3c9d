import { QueryClient, QueryClientProvider } from '@tanstack/react-query'
import { StrictMode } from 'react'
import { createRoot } from 'react-dom/client'

import { ApiFailure } from './api/client.ts'
import { App } from './app.tsx'
import '@tsq/ui/design/tokens.css'
import '@tsq/ui/design/base.css'

const queries = new QueryClient({
  defaultOptions: {
    queries: {
      // Retry only requests that got no error response.
      retry: (failures, error) =>
        failures < 2 && !(error instanceof ApiFailure && error.status >= 400),
      refetchOnWindowFocus: false,
      staleTime: 1000,
    },
  },
})

// A chunk that fails to load because the user is leaving the page is not an error.
let isLeaving = false
addEventListener('beforeunload', () => {
  isLeaving = true
})
addEventListener('vite:preloadError', (event) => {
  if (isLeaving) event.preventDefault()
})

createRoot(document.querySelector('#root')!).render(
  <StrictMode>
    <QueryClientProvider client={queries}>
      <App />
    </QueryClientProvider>
  </StrictMode>,
)
