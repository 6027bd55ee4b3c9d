import { type HttpRequest, type Logger, RecurringWarnings } from '@tsq/daemon'
import { formatDuration, type TopicName } from '@tsq/protocol'

/** The parameters of /pub that /mpub ignores, and why. Programs that send them have always had their batches accepted. */
export const PUB_ONLY: Readonly<Record<string, string>> = {
  defer: 'as in NSQ, a batch is delivered at once',
  delay: 'a batch is delivered at once',
  id: 'one id for a batch would make its messages duplicates',
  channel: 'a batch goes to every channel',
  answer: 'the response to a batch is always OK',
  headers_json: 'a batch takes its headers from X-Nsqext- request headers',
  declared: 'jobs need an id each',
  existing: 'only --auto-create-topics=false keeps a batch from creating its topic',
}
const PUB_ONLY_NAMES = Object.keys(PUB_ONLY)

/** Logs parameters that may not do what the publisher meant. The response must stay `OK`. */
export class PublishWarnings {
  readonly #logger: Logger
  readonly #ignored: RecurringWarnings
  #hasLoggedTtl = false

  constructor(logger: Logger) {
    this.#logger = logger
    this.#ignored = new RecurringWarnings(logger)
  }

  /** Milliseconds are valid and take effect, so this is logged only once. */
  checkTtl({ query }: HttpRequest, topic: TopicName): void {
    const ttl = query.get('ttl')
    if (this.#hasLoggedTtl || ttl === undefined || !/^\d{2,12}$/.test(ttl)) return
    const understood = formatDuration(Number(ttl))
    this.#hasLoggedTtl = true
    this.#logger.warn(
      `TOPIC(${topic}): ttl=${ttl} has no unit and is read as milliseconds: ${understood} (logged once)`,
    )
  }

  /** @param when one of a few fixed texts, each of which is logged separately. */
  delayIgnored(topic: TopicName, when: string): void {
    this.#warn(`delay of /pub ${when}`, topic, `/pub ignores the parameter delay ${when}`)
  }

  checkBatch({ query }: HttpRequest, topic: TopicName): void {
    for (const name of PUB_ONLY_NAMES) {
      if (!query.has(name)) continue
      this.#warn(name, topic, `/mpub ignores the parameter ${name}: ${PUB_ONLY[name]}; use /pub`)
    }
  }

  #warn(parameter: string, topic: TopicName, text: string): void {
    this.#ignored.warn(`TOPIC(${topic}): ${text}`, parameter)
  }
}
