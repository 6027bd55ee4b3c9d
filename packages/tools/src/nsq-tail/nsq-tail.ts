// Consumes topics and prints their messages. A message is finished once its line is written.

import type { Consumer, Message } from '@tsq/client'
import { readNsqdSecret } from '@tsq/admin'
import { EPHEMERAL_SUFFIX, VERSION } from '@tsq/protocol'

import { makeConsumer, startConsumer } from '../common/clients.ts'
import { userAgent } from '../common/identity.ts'
import { logPlain } from '../common/go-log.ts'
import type { ToolContext } from '../common/run-tool.ts'
import { failWithoutReplay } from '../common/since.ts'
import { TrafficLine } from '../delivery/traffic-line.ts'
import { jsonLine } from './json-line.ts'
import type { NsqTailOptions } from './options.ts'
import { Printer } from './printer.ts'

const PROGRAM = 'nsq_tail'
/** Tells nsqd to leave a topic unlisted if this subscription creates it. */
const ON_EVERY_NODE = { userAgent: `${userAgent(PROGRAM)} tsq-tail/${VERSION}` }

export class NsqTail {
  readonly #consumers: readonly Consumer[]
  readonly #printer: Printer
  readonly #line: TrafficLine | undefined
  readonly #maxInFlight: number
  readonly #count: number
  readonly #isJson: boolean
  readonly #context: Pick<ToolContext, 'end' | 'fail' | 'exit'>
  /** Messages that will not be printed. They are requeued only on close, or they would be redelivered immediately. */
  readonly #surplus: Message[] = []
  /** Why the output cannot be written any more. */
  #failure: Error | undefined
  #closed: Promise<unknown> | undefined

  /** @throws {FatalError} */
  static async start(
    values: NsqTailOptions,
    context: Pick<ToolContext, 'end' | 'fail' | 'exit'>,
    isOnEveryNode = false,
  ): Promise<NsqTail> {
    const secret = readNsqdSecret(values.nsqdSecretFile)
    const tool = new NsqTail(values, context, secret, isOnEveryNode)
    for (const consumer of tool.#consumers) {
      failWithoutReplay(consumer, context.fail)
      logPlain(`Adding consumer for topic: ${consumer.topic}\n`)
      await startConsumer(consumer, tool.#handlerFor(consumer), values.nsqdTcpAddresses)
    }
    return tool
  }

  private constructor(
    values: NsqTailOptions,
    context: Pick<ToolContext, 'end' | 'fail' | 'exit'>,
    secret: string,
    isOnEveryNode: boolean,
  ) {
    const { topics, count, maxInFlight } = values
    const { stdout, env } = process
    const isColoured = stdout.isTTY && (env['NO_COLOR'] ?? '') === ''
    const channel = values.channel === '' ? temporaryChannel() : values.channel
    this.#context = context
    this.#isJson = values.isJson
    this.#count = count === 0 ? Infinity : count
    this.#maxInFlight = Math.min(maxInFlight, this.#count)
    this.#printer = new Printer(stdout, { ...values, isColoured })
    // A failed write is reported to the code that made it.
    stdout.on('error', () => {})
    this.#consumers = topics.map((topic) =>
      makeConsumer(
        { program: PROGRAM, topic, channel },
        values,
        // Messages are printed regardless of their number of attempts.
        {
          maxAttempts: 0,
          headers: values.isJson,
          ...(secret === '' ? {} : { authSecret: secret, lookupdAuthorization: false }),
        },
        // A slow reader, such as a pager, must not make messages time out.
        { maxInFlight: this.#maxInFlight, autoTouch: true, ...(isOnEveryNode && ON_EVERY_NODE) },
      ),
    )
    // On a terminal the messages themselves show the progress.
    this.#line = stdout.isTTY ? undefined : new TrafficLine('printed', () => this.#inFlight())
  }

  /** Finishes the messages being printed and requeues the rest. */
  async close(): Promise<void> {
    await this.#closeConsumers()
    this.#line?.stop()
    const failure = this.#failure
    if (failure === undefined) return
    // The reader has closed the pipe, as `head` does after its last line. Exit silently.
    if ('code' in failure && failure.code === 'EPIPE') this.#context.exit(1)
    this.#context.fail(failure)
  }

  #closeConsumers(): Promise<unknown> {
    this.#closed ??= Promise.all(this.#consumers.map((consumer) => consumer.close()))
    for (const message of this.#surplus.splice(0)) message.requeue(0, { counts: false })
    return this.#closed
  }

  /** With `--n`, never takes more messages than it will still print. */
  #handlerFor(consumer: Consumer): (message: Message) => Promise<void> {
    let taken = 0
    let printed = 0
    return async (message) => {
      if (taken === this.#count) {
        message.disableAutoResponse()
        this.#surplus.push(message)
        return
      }
      taken++
      if (!(await this.#print(consumer.topic, message))) return
      printed++
      const left = this.#count - printed
      // Lower RDY before the FIN, so that nsqd does not send another message.
      if (left < this.#maxInFlight) consumer.setMaxInFlight(left)
      message.finish()
      if (left === 0) this.#context.end()
    }
  }

  /** If the output fails, it returns the message to nsqd, ends the tool and resolves to false. */
  async #print(topic: string, message: Message): Promise<boolean> {
    try {
      await this.#printer.print(topic, this.#isJson ? jsonLine(topic, message) : message.body)
      this.#line?.done()
      return true
    } catch (error) {
      this.#failure ??= error as Error
      this.#surplus.push(message)
      void this.#closeConsumers()
      this.#context.end()
      return false
    }
  }

  #inFlight(): number {
    return this.#consumers.reduce((sum, { stats }) => sum + stats.messagesInFlight, 0)
  }
}

/** nsqd deletes it when its last consumer leaves. */
export function temporaryChannel(suffix = EPHEMERAL_SUFFIX): string {
  const digits = String(Math.floor(Math.random() * 1_000_000)).padStart(6, '0')
  return `tail${digits}${suffix}`
}
