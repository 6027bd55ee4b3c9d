// The type that `openBroker()` returns, declared here so that this package need not import nsqd.

import type { AdminBroker } from '@tsq/admin/api'
import type { EmbeddedNsqd } from '@tsq/client'

/**
 * An nsqd inside this process, without ports. Pass it to producers, consumers and `Admin` in place
 * of an address.
 */
export interface EmbeddedBroker extends EmbeddedNsqd, AdminBroker, AsyncDisposable {
  /** Saves everything and unlocks the folder. Close producers and consumers first. */
  close(): Promise<void>
}
