// A capture of HTTP as a stream of exchanges.

import type { Exchange } from '../../http/exchange.ts'
import { Pipeline } from '../../pipeline/pipeline.ts'
import { TRUNCATED, withHosts } from '../../record/http/exchange-writer.ts'
import type { Exchanges } from './exchange-order.ts'
import type { Capture, SourceOptions } from './input-source.ts'

/** A proxy cannot wait for its reader, so exchanges beyond this backlog are dropped and counted. */
const MAX_PROXIED_BYTES = 256 << 20
const EXCHANGE_BYTES = 2_000

export class ExchangeCapture implements Capture {
  readonly pipeline: Pipeline
  ended: Promise<void> = Promise.resolve()
  #ready: Exchange[] = []
  #readyBytes = 0
  #dropped = 0
  #truncated = 0
  #isDone = false
  #isClosed = false
  #wakeReader = (): void => {}
  #wakePipeline = (): void => {}
  #taken: Promise<void> | undefined

  /**
   * @param hosts the external addresses of the machine that captures, if it is this one
   * @param aheadBytes the capture waits when its reader is further behind
   */
  constructor(options: SourceOptions, hosts: readonly string[] = [], aheadBytes = 0) {
    this.pipeline = new Pipeline({
      ...options,
      keptBytes: options.values.maxBodyBytes,
      listener: { onExchange: (exchange) => this.#add(withHosts(exchange, hosts)) },
      onProgress: () => {
        if (this.#readyBytes <= aheadBytes || this.#isClosed) return undefined
        return (this.#taken ??= new Promise((resolve) => (this.#wakePipeline = resolve)))
      },
    })
  }

  /** Yields exchanges as they end. @param read starts the pipeline on its input */
  async *exchanges(read: (pipeline: Pipeline) => Promise<void>): Exchanges {
    const reading = read(this.pipeline).finally(() => this.#end())
    this.ended = reading.catch(() => {})
    while (!this.#isClosed && (!this.#isDone || this.#ready.length > 0)) {
      if (this.#ready.length === 0)
        await new Promise<void>((resolve) => (this.#wakeReader = resolve))
      const batch = this.#ready
      this.#ready = []
      this.#readyBytes = 0
      this.#taken = undefined
      this.#wakePipeline()
      if (batch.length > 0) yield batch
    }
    await reading
  }

  close(): void {
    this.#isClosed = true
    this.pipeline.abort()
    this.#wakePipeline()
    this.#wakeReader()
  }

  #add(exchange: Exchange): void {
    const { request, response } = exchange
    if (this.#isClosed) return
    if (request.flaw === 'truncated' || response?.flaw === 'truncated') this.#truncated += 1
    if (this.#readyBytes > MAX_PROXIED_BYTES) {
      this.#dropped += 1
      return
    }
    this.#ready.push(exchange)
    this.#readyBytes += EXCHANGE_BYTES + request.body.length + (response?.body.length ?? 0)
    this.#wakeReader()
  }

  #end(): void {
    const { account } = this.pipeline
    if (this.#truncated > 0) account.addProblem(`${TRUNCATED}: ${this.#truncated}`)
    if (this.#dropped > 0)
      account.addProblem(
        `exchanges dropped because they came faster than they were used: ${this.#dropped}`,
      )
    this.#isDone = true
    this.#wakeReader()
  }
}
