import { checkCall, guard } from '@tsq/protocol/calls'

import { ADMIN_API } from './admin-api.ts'
import { checkArguments } from './arguments.ts'
import { RUNNER } from './methods/base.ts'
import { NodeMethods } from './methods/nodes.ts'
import { Runner } from './runner.ts'
import type { AdminOptions } from './types.ts'

const OPTIONS = [
  'lookupd',
  'nsqd',
  'authSecret',
  'tls',
  'requestTimeoutMs',
  'allowPartial',
  'wholeCluster',
  'onWait',
] as const

/**
 * Manages the topics, channels and schedules of a cluster or an embedded broker.
 *
 * ```ts
 * const admin = new Admin({ lookupd: 'lookupd-1:4161' })
 * const { messages, skipped } = await admin.seek('orders', 'billing', '2h', { dryRun: true })
 * admin.close()
 * ```
 *
 * Each method acts on every nsqd that has the topic. Changes are not atomic across nodes: if one fails, the others keep
 * the change, and the method rejects with an {@link AdminError} `INCOMPLETE` whose `result` names both groups.
 */
export class Admin extends NodeMethods implements Disposable {
  static {
    guard<Admin, unknown>(this.prototype, ADMIN_API)
  }

  /** Connects on first use. @throws {AdminError} `INVALID_ARGUMENT` */
  constructor(options: AdminOptions = {}) {
    checkArguments({ options }, OPTIONS)
    checkCall({ name: 'new Admin', parameters: ['options'] }, arguments, ADMIN_API.invalid)
    super(new Runner(options))
  }

  /** Closes its connections, which fails the calls in progress. An embedded broker stays open. */
  close(): void {
    this[RUNNER].close()
  }

  [Symbol.dispose](): void {
    this.close()
  }
}
