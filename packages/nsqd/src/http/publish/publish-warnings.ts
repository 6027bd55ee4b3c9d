import type { HttpRequest, Logger } from '@tsq/daemon'
import { formatDuration, type TopicName } from '@tsq/protocol'

/** NSQ ignores `defer` on /mpub too, and programs may depend on that. */
export const PUB_ONLY = ['defer', 'id', 'channel', 'answer']

/** Logs parameters that may not do what the publisher meant, each once per process. The response must stay `OK`. */
export class PublishWarnings {
  readonly #logger: Logger
  readonly #logged = new Set<string>()

  constructor(logger: Logger) {
    this.#logger = logger
  }

  checkTtl({ query }: HttpRequest, topic: TopicName): void {
    const ttl = query.get('ttl')
    if (ttl === undefined || !/^\d{2,12}$/.test(ttl)) return
    const understood = formatDuration(Number(ttl))
    this.#warn('ttl', topic, `ttl=${ttl} has no unit and is read as milliseconds: ${understood}`)
  }

  checkBatch({ query }: HttpRequest, topic: TopicName): void {
    for (const name of PUB_ONLY) {
      if (query.has(name)) this.#warn(name, topic, `/mpub ignores the parameter ${name}; use /pub`)
    }
  }

  #warn(parameter: string, topic: TopicName, text: string): void {
    if (this.#logged.has(parameter)) return
    this.#logged.add(parameter)
    this.#logger.warn(`TOPIC(${topic}): ${text} (logged once)`)
  }
}
