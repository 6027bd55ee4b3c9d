import type { CaptureAccount } from '../../account.ts'
import type { ExchangeFilter } from '../../filter/exchange-filter.ts'
import type { Exchange } from '../../http/exchange.ts'
import type { Masking } from '../../http/masking.ts'
import { lossesIn } from '../../pipeline/account-report.ts'
import type { Pipeline } from '../../pipeline/pipeline.ts'
import { counted, size, whole } from '../../show/units.ts'
import type { SizeLimit } from '../recorder.ts'
import { type ExchangeWriter, TRUNCATED, withHosts } from './exchange-writer.ts'

export interface ExchangeRecorderOptions {
  readonly filter: ExchangeFilter | undefined
  readonly masking: Masking
  /** The external addresses of the machine that captures, if it is this one. */
  readonly hosts: readonly string[]
  readonly limit: SizeLimit | undefined
}

/** Filters, masks and writes captured exchanges. */
export class ExchangeRecorder {
  readonly listener = { onExchange: (exchange: Exchange): void => this.#record(exchange) }
  readonly #writer: ExchangeWriter
  readonly #options: ExchangeRecorderOptions
  #isFull = false
  #bodyBytes = 0
  #filtered = 0
  #unanswered = 0
  #truncated = 0
  #incompleteRequests = 0

  constructor(writer: ExchangeWriter, options: ExchangeRecorderOptions) {
    this.#writer = writer
    this.#options = options
  }

  get masking(): Masking {
    return this.#options.masking
  }

  #record(exchange: Exchange): void {
    const { filter, masking, hosts, limit } = this.#options
    const { request, response } = exchange
    if (this.#isFull) return
    if (filter?.accepts(exchange) === false) {
      this.#filtered += 1
      return
    }
    if (!this.#writer.write(masking.apply(withHosts(exchange, hosts)), limit?.room())) {
      this.#isFull = true
      limit!.onReached()
      return
    }
    this.#bodyBytes += request.body.length + (response?.body.length ?? 0)
    if (response === undefined) this.#unanswered += 1
    if (request.flaw !== undefined) this.#incompleteRequests += 1
    if (request.flaw === 'truncated' || response?.flaw === 'truncated') this.#truncated += 1
  }

  tick(at: number): void {
    this.#writer.tick(at)
  }

  /** Writes the rest. @param account of a capture that has ended, to which it adds its own losses */
  end(account?: CaptureAccount): void {
    if (this.#truncated > 0) account?.addProblem(`${TRUNCATED}: ${this.#truncated}`)
    if (this.#isFull) account?.addProblem('exchanges after --max-total-size were not recorded')
    for (const loss of this.#writer.losses) account?.addProblem(loss)
    const notes = account === undefined ? [] : lossesIn(account, 'http')
    this.#writer.end(notes, this.#options.limit?.room)
  }

  /** What it has recorded, one line each. */
  summary(paths: readonly string[], pipeline: Pipeline): string[] {
    const { count } = this.#writer
    const counts = {
      'requests whose response was not captured': this.#unanswered,
      'incomplete requests, which cannot be replayed': this.#incompleteRequests,
    }
    return [
      `${counted(count, 'exchange')}, ${size(this.#bodyBytes)} of bodies, in ${paths.join(' ')}`,
      ...Object.entries(counts).flatMap(([text, n]) => (n > 0 ? [`${text}: ${whole(n)}`] : [])),
      ...(count > 0 ? this.#options.masking.report : [`no requests: ${this.#whyEmpty(pipeline)}`]),
    ]
  }

  #whyEmpty(pipeline: Pipeline): string {
    if (this.#isFull) return 'the first exchange does not fit in --max-total-size'
    if (this.#filtered > 0) return 'the filter matches none; try it with tsq sniff'
    if (this.#incompleteRequests > 0) return 'none was captured whole; capture with tcpdump -s 0'
    return pipeline.whyNoMessages()
  }
}
