// Hot: runs for every message of an ordered channel while it has an adopted backlog.

import type { ChannelLog } from '../channel-log.ts'
import type { KeyHash } from '../order/index/key-records.ts'

/**
 * With `order_by`, holds back a key's messages in the own channel until the adopted channels have settled theirs.
 *
 * The keys of messages that an adopted channel has not read yet are unknown, so until it has read them every key waits.
 */
export class AdoptedFirst {
  readonly #own: ChannelLog
  #adopted: readonly ChannelLog[] = []
  /** Whether keys may be blocked that no adopted channel will report as done. */
  #mustRecheck = false

  constructor(own: ChannelLog) {
    this.#own = own
  }

  /** Must be called when the adopted channels or the settings change. */
  link(adopted: readonly ChannelLog[]): void {
    this.#adopted = adopted
    const { order } = this.#own
    if (order === undefined) return
    order.isBlocked = adopted.length === 0 ? undefined : this.#isBlocked
    for (const channel of adopted) {
      channel.order!.index.onKeyDone = this.#onKeyDone
      channel.order!.onCleared = this.#onCleared
    }
    order.unblockAll()
  }

  /** Must be called after the adopted channels have delivered. */
  update(): void {
    if (!this.#mustRecheck || this.#adopted.some(hasUnknownKeys)) return
    this.#mustRecheck = false
    this.#own.order?.unblockAll()
  }

  readonly #isBlocked = (key: KeyHash): boolean => {
    for (const channel of this.#adopted) {
      if (hasUnknownKeys(channel)) {
        this.#mustRecheck = true
        return true
      }
      if (channel.order?.has(key) === true) return true
    }
    return false
  }

  readonly #onKeyDone = (key: KeyHash): void => this.#own.order?.unblock(key)

  readonly #onCleared = (): void => {
    this.#mustRecheck = true
  }
}

function hasUnknownKeys(channel: ChannelLog): boolean {
  return channel.usage.hasUnread || channel.order?.isIndexed === false
}
