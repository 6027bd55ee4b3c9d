// Hot: runs for every message of an ordered channel while it has an adopted backlog.

import type { ChannelLog } from '../channel-log.ts'
import type { KeyHash } from '../order/index/key-records.ts'

/**
 * With `order_by`, holds back a key's messages in the node's own log until the adopted logs have settled theirs.
 *
 * The keys of messages that an adopted log has not read yet are unknown, so until it has read them every key waits.
 */
export class AdoptedFirst {
  readonly #own: ChannelLog
  #adopted: readonly ChannelLog[] = []
  /** Whether keys may be blocked that no adopted log will report as done. */
  #mustRecheck = false

  constructor(own: ChannelLog) {
    this.#own = own
  }

  /** Must be called when the adopted logs or the settings change. */
  link(adopted: readonly ChannelLog[]): void {
    this.#adopted = adopted
    const { order } = this.#own
    if (order === undefined) return
    order.isBlocked = adopted.length === 0 ? undefined : this.#isBlocked
    for (const log of adopted) {
      log.order!.index.onKeyDone = this.#onKeyDone
      log.order!.onCleared = this.#onCleared
    }
    order.unblockAll()
  }

  /** Must be called after the adopted logs have delivered. */
  update(): void {
    if (!this.#mustRecheck || this.#adopted.some(hasUnknownKeys)) return
    this.#mustRecheck = false
    this.#own.order?.unblockAll()
  }

  readonly #isBlocked = (key: KeyHash): boolean => {
    for (const log of this.#adopted) {
      if (hasUnknownKeys(log)) {
        this.#mustRecheck = true
        return true
      }
      if (log.order?.has(key) === true) return true
    }
    return false
  }

  readonly #onKeyDone = (key: KeyHash): void => this.#own.order?.unblock(key)

  readonly #onCleared = (): void => {
    this.#mustRecheck = true
  }
}

function hasUnknownKeys(log: ChannelLog): boolean {
  return log.usage.hasUnread || log.order?.isIndexed === false
}
