import type { Logger } from '@tsq/daemon'

import type { Watchers } from '../jobs/watching/watchers.ts'
import type { Lookupds } from '../lookup/lookupds.ts'
import type { SharedNames } from '../shared-topics/shared-names.ts'
import type { MetricsHost } from '../stats/metrics/metrics-host.ts'

/** What the HTTP routes need from their nsqd. */
export interface HttpHost extends MetricsHost {
  readonly access: { readonly userNames: readonly string[] }
  readonly logger: Logger
  readonly lookupds: Pick<
    Lookupds,
    | 'addresses'
    | 'registrationsOf'
    | 'asksForSettings'
    | 'pendingSettings'
    | 'register'
    | 'unregister'
    | 'forget'
    | 'hasDiscovery'
    | 'otherNodes'
  >
  readonly sharedNames: SharedNames
  readonly watchers: Watchers
  readonly addresses: { readonly http: string }
  readonly versionText: string
  readonly startedAt: Date
  readonly startTime: number
  readonly tcpPort: number
  readonly httpPort: number
  /** 0 without HTTPS. */
  readonly httpsPort: number
  readonly broadcastTcpPort: number
  readonly broadcastHttpPort: number
  readonly isStopping: boolean
  readonly isDraining: boolean
  readonly messagesLeft: number
  readonly leftBehind: readonly string[]
  drain(): void
}
