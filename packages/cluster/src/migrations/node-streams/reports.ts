import type { StreamContext } from '../../replication/term/stream-term.ts'
import type { StreamDamage } from './startup-plan.ts'

/** Logs and counts each problem once. Opening a stream is retried every second, and each attempt finds the same ones. */
export class Reports {
  readonly #context: Pick<StreamContext, 'logger' | 'metrics'>
  /** What has been logged or counted. */
  readonly #reported = new Set<string>()

  constructor(context: Pick<StreamContext, 'logger' | 'metrics'>) {
    this.#context = context
  }

  logOnce(level: 'warn' | 'error', ...line: Parameters<StreamContext['logger']['error']>): void {
    if (this.#isFirstReport(line[0])) this.#context.logger[level](...line)
  }

  damage(streamName: string, what: StreamDamage): void {
    const text = `replica stream ${streamName} ${what}; keeping all local messages`
    this.logOnce('error', text, { about: 'loss' })
  }

  countLoss(streamName: string): void {
    const what = `NATS has lost all or part of replica stream ${streamName}`
    if (this.#isFirstReport(what)) this.#context.metrics.addLoss({ what, isRecovered: true })
  }

  #isFirstReport(text: string): boolean {
    const isFirst = !this.#reported.has(text)
    this.#reported.add(text)
    return isFirst
  }
}
