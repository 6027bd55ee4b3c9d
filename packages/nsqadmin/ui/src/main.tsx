import { QueryClientProvider } from '@tanstack/react-query'
import { StrictMode } from 'react'
import { createRoot } from 'react-dom/client'

import { App } from './app.tsx'
import { newQueryClient } from './state/login-scope.tsx'
import '@tsq/ui/design/tokens.css'
import '@tsq/ui/design/base.css'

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
    <QueryClientProvider client={newQueryClient()}>
      <App />
    </QueryClientProvider>
  </StrictMode>,
)
