import { useQuery } from '@tanstack/react-query'
import { useEffect } from 'react'
import { Notice } from '@tsq/ui'

import { ApiFailure, onLoginDoubt } from './api/client.ts'
import { sessionQuery } from './api/queries.ts'
import { Page } from './components/layout/page.tsx'
import { Shell } from './components/layout/shell.tsx'
import { Link, errorText } from './components/ui.tsx'
import { AuditPage } from './pages/audit.tsx'
import { ChannelPage } from './pages/channel.tsx'
import { CounterPage } from './pages/counter.tsx'
import { LoginPage } from './pages/login.tsx'
import { LookupPage } from './pages/lookup.tsx'
import { NodePage } from './pages/node.tsx'
import { NodesPage } from './pages/nodes.tsx'
import { OverviewPage } from './pages/overview.tsx'
import { JobPage } from './pages/queues/job.tsx'
import { QueuesPage } from './pages/queues/queues.tsx'
import { SchedulesPage } from './pages/schedules.tsx'
import { TopicPage } from './pages/topic.tsx'
import { TopicsPage } from './pages/topics.tsx'
import { ConfirmProvider } from './state/confirm.tsx'
import { useRoute } from './state/location.ts'
import { LoginScope } from './state/login-scope.tsx'
import { RefreshProvider } from './state/refresh.tsx'

export function App() {
  const { data: session, error, refetch } = useQuery(sessionQuery)
  useEffect(() => onLoginDoubt(() => void refetch()), [refetch])
  // A proxy that refuses the session has ended the login.
  if (session === undefined || (error instanceof ApiFailure && error.isDenied)) {
    return error === null ? undefined : (
      <main>
        <Notice tone="bad">{errorText(error)}</Notice>
      </main>
    )
  }
  if (session.mode === 'login' && session.role === undefined) return <LoginPage />
  return (
    <LoginScope session={session}>
      <RefreshProvider>
        <ConfirmProvider>
          <Shell>
            <CurrentPage />
          </Shell>
        </ConfirmProvider>
      </RefreshProvider>
    </LoginScope>
  )
}

function CurrentPage() {
  const route = useRoute()
  switch (route.page) {
    case 'overview':
      return <OverviewPage />
    case 'topics':
      return <TopicsPage />
    case 'topic':
      return <TopicPage key={route.topic} topic={route.topic} />
    case 'channel':
      return (
        <ChannelPage
          key={`${route.topic}/${route.channel}`}
          topic={route.topic}
          channel={route.channel}
        />
      )
    case 'queues':
      return <QueuesPage />
    case 'job':
      return <JobPage topic={route.topic} channel={route.channel} />
    case 'nodes':
      return <NodesPage />
    case 'node':
      return <NodePage key={route.node} node={route.node} />
    case 'schedules':
      return <SchedulesPage />
    case 'counter':
      return <CounterPage />
    case 'lookup':
      return <LookupPage />
    case 'audit':
      return <AuditPage />
    case 'missing':
      return (
        <Page title="No such page">
          <Notice>
            There is nothing at this address. <Link to="/">Go to the overview</Link>
          </Notice>
        </Page>
      )
  }
}
