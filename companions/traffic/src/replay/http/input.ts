// The exchanges that an HTTP replay plans from.

import { decodedBody, textOf } from '../../http/content.ts'
import { type Exchange, headerOf } from '../../http/exchange.ts'
import { isUnavoidable } from '../../pipeline/account-report.ts'
import { exchangeFromLine, exchangeLine } from '../../record/http/exchange-json.ts'
import { readJsonLines } from '../../record/read-lines.ts'
import { ReplayInput, sourceOptionsOf, type Words } from '../input.ts'
import type { LineFormat } from '../middleware.ts'
import type { ReplayValues } from '../options.ts'
import type { Exchanges } from '../source/exchange-order.ts'
import { ExchangeSource, ignoredIn } from '../source/exchange-source.ts'
import type { Result } from '../send/sender.ts'
import type { HttpGuard } from './targets.ts'

/** A live replay marks its requests with this header, so that no live replay sends them again. */
export const REPLAY_HEADER = 'X-Tsq-Replay'

const LINES: LineFormat<Exchange> = {
  write: exchangeLine,
  read: (pieces, warn) => readJsonLines(pieces, exchangeFromLine, ignoredIn, warn),
}

export class HttpInput extends ReplayInput<Exchange, ExchangeSource> {
  protected readonly words: Words = {
    item: 'exchange',
    items: 'exchanges',
    sent: 'requests',
    guarded: 'requests skipped because they went to a target or were replayed',
    allGuarded: 'all went to a target',
  }
  readonly #guard: HttpGuard | undefined

  constructor(
    values: ReplayValues,
    files: readonly string[],
    guard: HttpGuard | undefined,
    warn: (text: string) => void,
  ) {
    const isStrict = values.isStrict && !values.acceptsUnreplayable
    const source = new ExchangeSource(sourceOptionsOf({ ...values, isStrict }, warn))
    super(values, files, warn, source, { ...LINES, hasFeedback: values.feedsResponses })
    this.#guard = guard
  }

  async *openBeforeMiddleware(): Exchanges {
    const { values } = this
    if (values.isLive) {
      for await (const batch of this.source.capture({ ...values, filter: undefined }))
        yield batch.filter((exchange) => this.#allowsLive(exchange))
      return
    }
    for await (const batch of this.source.read(this.files)) {
      for (const exchange of batch) {
        const source = this.#guard?.sourceOf(exchange)
        if (!source) continue
        throw new Error(
          `the traffic was recorded from ${source}, which would get its requests again; if that is intended, or this is another server at the same address, add --same-cluster`,
        )
      }
      yield batch
    }
  }

  /** Tells the middleware what became of a request that it has printed. @param result absent if it was left out */
  readonly feedBack = (exchange: Exchange, target?: string, result?: Result): void => {
    const line = JSON.parse(exchangeLine(exchange)) as object
    if (result?.kind !== 'answered') {
      const error =
        result === undefined ? 'left out' : result.kind === 'dropped' ? 'too late' : result.error
      this.middleware?.feedBack(JSON.stringify({ ...line, to: target, replayed: null, error }))
      return
    }
    const { status, headers, body, isWhole, latencyUs } = result.reply
    const plain = decodedBody(result.reply) ?? body
    const text = textOf(plain)
    const replayed = {
      status,
      duration_ns: Math.round(latencyUs * 1_000),
      headers,
      ...(text === undefined ? { base64: plain.toString('base64') } : { body: text }),
      incomplete: isWhole ? undefined : 'truncated',
    }
    this.middleware?.feedBack(JSON.stringify({ ...line, to: target, replayed }))
  }

  /** With `--accept-unreplayable`, `--strict` fails only on the losses that a better capture would avoid. */
  override async report(recorded: number, chosen: number): Promise<boolean> {
    const isGood = await super.report(recorded, chosen)
    const { losses, notes, noteCount } = this.source
    return (
      isGood &&
      (!this.values.isStrict || (noteCount === notes.length && losses.every(isUnavoidable)))
    )
  }

  protected whyAllLeftOut(): string {
    return 'every request was left out; check --filter, --sample, --skip and --to'
  }

  #allowsLive(exchange: Exchange): boolean {
    const isReplayed = headerOf(exchange.request.headers, REPLAY_HEADER.toLowerCase()) !== undefined
    const isAllowed = !isReplayed && !this.#guard?.sourceOf(exchange)
    if (!isAllowed) this.guarded += 1
    return isAllowed
  }
}
