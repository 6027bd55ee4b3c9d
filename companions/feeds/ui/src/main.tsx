import { QueryClient, QueryClientProvider } from '@tanstack/react-query'
import { StrictMode } from 'react'
import { createRoot } from 'react-dom/client'

import { App } from './app.tsx'
import '@tsq/ui/design/tokens.css'
import '@tsq/ui/design/base.css'

const queries = new QueryClient({ defaultOptions: { queries: { retry: false } } })

createRoot(document.querySelector('#root')!).render(
  <StrictMode>
    <QueryClientProvider client={queries}>
      <App />
    </QueryClientProvider>
  </StrictMode>,
)
