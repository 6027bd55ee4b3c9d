import { NODE_GONE_MS, POLL_MS } from '../../detection/times.ts'
import { type Fetch, FETCH_MS, type WatchRecord } from '../exchange/records.ts'
import { ServedWatch, type WatchContext } from './served-watch.ts'

/** A fetch that has waited for this long is declined, since its messages would probably arrive too late. */
const MAX_WAIT_MS = FETCH_MS / 2

interface WaitingFetch {
  readonly watch: ServedWatch
  readonly fetch: Fetch
  readonly sinceMs: number
}

/** On a leader: the watches and fetches of one other node. */
export class ServedRelay {
  readonly watches = new Map<number, ServedWatch>()
  readonly #context: WatchContext
  readonly #node: string
  /** At most one for each watch and consumer, oldest first. */
  readonly #fetches = new Map<string, WaitingFetch>()
  /** Counted in ticks, so that a pause of this process counts as one. */
  #silentMs = 0

  constructor(context: WatchContext, node: string) {
    this.#context = context
    this.#node = node
  }

  /** {@link serveFetches} must follow. */
  receive(record: WatchRecord): void {
    const watch =
      this.watches.get(record.watch) ?? new ServedWatch(this.#context, this.#node, record.watch)
    this.watches.set(record.watch, watch)
    if (record.kind === 'watch') {
      watch.renew(record.body)
      return
    }
    const key = `${record.watch} ${record.body.consumer}`
    if (record.kind === 'fetch') {
      this.#fetches.set(key, {
        watch,
        fetch: record.body,
        sinceMs: this.#context.broker.clock.now(),
      })
      return
    }
    const cancelled = record.kind === 'accept' ? this.#fetches.get(key) : undefined
    if (cancelled !== undefined) {
      this.#fetches.delete(key)
      watch.decline(cancelled.fetch)
    }
    watch.apply(record)
  }

  serveFetches(): void {
    const { broker, queueOf } = this.#context
    for (const [key, { watch, fetch, sinceMs }] of this.#fetches) {
      if (queueOf(this.#node).isBusy) return
      this.#fetches.delete(key)
      if (broker.clock.now() - sinceMs < MAX_WAIT_MS) watch.fetch(fetch)
      else watch.decline(fetch)
    }
  }

  /** Call once a second. */
  update(): void {
    const hasFailed = this.#countSilence() >= NODE_GONE_MS
    for (const [id, watch] of this.watches) {
      // As if its consumers had disconnected. Their keys would otherwise wait for the message timeout.
      if (hasFailed) watch.detach()
      watch.update()
      if (watch.isOver) this.watches.delete(id)
    }
  }

  /** Silence proves nothing while NATS does not work for this node either. */
  #countSilence(): number {
    const { peers, shards } = this.#context
    if (peers.find(this.#node) !== undefined) this.#silentMs = 0
    else if (shards.led.values().some((led) => led.mandateLeftMs > 0)) this.#silentMs += POLL_MS
    return this.#silentMs
  }
}
