import type { ClusterInfo } from '@tsq/admin'
import type { Admin } from '@tsq/admin/api'

import type { Actions } from '../actions/actions.ts'
import type { Gatekeeper } from '../auth/gatekeeper.ts'
import type { Sampler } from '../sampler/sampler.ts'

/** The dependencies of routes that change the cluster. */
export interface WriteContext {
  readonly cluster: ClusterInfo
  readonly admin: Admin
  readonly gatekeeper: Gatekeeper
  readonly actions: Actions
  readonly sampler: Sampler
}

/** A topic, or a channel of it. */
export interface Target {
  readonly topic: string
  readonly channel: string | undefined
}
