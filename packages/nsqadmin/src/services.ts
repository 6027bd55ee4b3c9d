import type { ClusterInfo } from '@tsq/admin'
import type { Logger } from '@tsq/daemon'

import type { Actions } from './actions/actions.ts'
import type { Audit } from './actions/audit.ts'
import type { Notifier } from './actions/notifier.ts'
import type { Gatekeeper } from './auth/gatekeeper.ts'
import type { History } from './history/history.ts'
import type { EventStreams } from './http/event-stream.ts'
import type { Graphite } from './http/stats/graphite-routes.ts'
import type { NsqadminOptions } from './options.ts'
import type { Sampler } from './sampler/sampler.ts'
import type { Settings } from './startup.ts'

/** The components of a running nsqadmin that its routes use. */
export interface Services {
  readonly options: NsqadminOptions
  readonly settings: Settings
  readonly logger: Logger
  readonly cluster: ClusterInfo
  readonly gatekeeper: Gatekeeper
  readonly audit: Audit
  readonly notifier: Notifier
  readonly actions: Actions
  readonly history: History
  readonly sampler: Sampler
  readonly graphite: Graphite
  readonly streams: EventStreams
  readonly tails: EventStreams
}
