// What stands between a started message and the user's handler: `maxAttempts` and the schema. A
// consumer with neither does not use this.

import { AsyncResource } from 'node:async_hooks'
import { performance } from 'node:perf_hooks'

import { asError } from '@tsq/protocol'
import { workLeftIn } from '@tsq/protocol/calls'

import type { Reporter } from '../../reporter.ts'
import { invalid, type Schema, type SchemaResult, validateJson } from '../../schema.ts'
import { isThenable } from '../../thenable.ts'
import type { ConsumerEvents } from '../consumer-events.ts'
import { TOUCH_AT_START_AFTER } from '../deliveries.ts'
import type { Message } from '../message.ts'
import type { BatchHandler, MessageHandler } from './handlers.ts'

export interface AdmissionSettings {
  /** As `orders/billing`. */
  readonly name: string
  readonly maxAttempts: number
  readonly schema: Schema | undefined
  readonly onGiveUp: MessageHandler | undefined
  readonly reporter: Reporter<ConsumerEvents>
  isClosing(): boolean
  onHandlerError(error: Error, message: Message): void
}

/** After an `await`, the first `enterWith` of a process would reach all later handlers. */
export function inScope<T>(handler: (argument: T) => unknown, argument: T): unknown {
  return new AsyncResource('TsqHandler').runInAsyncScope(handler, undefined, argument)
}

export class Admission {
  givenUp = 0
  readonly #settings: AdmissionSettings

  constructor(settings: AdmissionSettings) {
    this.#settings = settings
  }

  get #admitsAll(): boolean {
    return this.#settings.maxAttempts === 0 && this.#settings.schema === undefined
  }

  guard(handler: MessageHandler): MessageHandler {
    if (this.#admitsAll) return handler
    const later = async (admitting: Promise<boolean>, message: Message): Promise<unknown> => {
      const mayStart = (await admitting) && this.#mayStillStart(message)
      return mayStart ? await inScope(handler, message) : undefined
    }
    return (message) => {
      const admitted = this.#admit(message)
      if (typeof admitted !== 'boolean') return later(admitted, message)
      return admitted ? handler(message) : undefined
    }
  }

  /** The handler gets its own array, and is not called if no message is left. */
  guardBatch(handler: BatchHandler): (batch: readonly Message[]) => unknown {
    if (this.#admitsAll) return (batch) => handler([...batch])
    const handle = (admitted: Message[]): unknown => admitted.length > 0 && handler(admitted)
    const later = async (batch: readonly Message[], all: readonly unknown[]): Promise<void> => {
      const admitted = await Promise.all(all)
      const left = batch.filter((message, i) => admitted[i] && this.#mayStillStart(message))
      await inScope(handle, left)
    }
    return (batch) => {
      const all = batch.map((message) => this.#admitToBatch(message))
      return all.some(isThenable)
        ? later(batch, all)
        : handle(batch.filter((_, i) => all[i] === true))
    }
  }

  /**
   * A message that is not admitted is settled here, so that the others neither share its failure
   * nor decide its outcome.
   */
  #admitToBatch(message: Message): boolean | Promise<boolean> {
    const onFailed = (thrown: unknown): false => {
      const error = asError(thrown)
      this.#settings.onHandlerError(error, message)
      message.sendAutoResponse(error)
      return false
    }
    const onDecided = (isAdmitted: boolean): boolean => {
      if (!isAdmitted) message.sendAutoResponse(undefined)
      return isAdmitted
    }
    try {
      const admitted = this.#admit(message)
      return typeof admitted === 'boolean' ? admitted : admitted.then(onDecided, onFailed)
    } catch (thrown) {
      return onFailed(thrown)
    }
  }

  /**
   * Whether the handler gets the message. An exception from the schema or `onGiveUp` counts as a
   * handler's.
   */
  #admit(message: Message): boolean | Promise<boolean> {
    const { maxAttempts, schema } = this.#settings
    if (maxAttempts > 0 && message.attempts > maxAttempts) return this.#giveUp(message)
    if (schema === undefined) return true
    const result = validateJson(schema, message.text())
    if (!isThenable(result)) return this.#onValidated(message, result)
    return Promise.resolve(result).then((found) => this.#onValidated(message, found))
  }

  #onValidated(message: Message, result: SchemaResult<unknown>): boolean {
    if (!result.issues) {
      message.parsed = result
      return true
    }
    const { reporter, name } = this.#settings
    const error = invalid('message', result.issues)
    const text = `rejecting ${message.id} of ${name}: ${error.message}`
    reporter.logger.warn(text)
    if (!reporter.emit('invalid', error, message)) reporter.printFirst('invalid', text)
    message.deadLetter(error.message)
    return false
  }

  /**
   * After an asynchronous step, the consumer may be closing or the message lost. Otherwise it gets
   * its full timeout.
   */
  #mayStillStart(message: Message): boolean {
    if (message.isStale || message.isTimedOut) message.drop()
    else if (this.#settings.isClosing() && !message.hasResponded) message.returnUnread()
    else if (message.timeoutUsed(performance.now()) > TOUCH_AT_START_AFTER) message.touch()
    return !message.hasResponded
  }

  async #giveUp(message: Message): Promise<false> {
    const { reporter, onGiveUp } = this.#settings
    reporter.logger.warn(`giving up ${message.id} after ${message.attempts} attempts`)
    await workLeftIn(await onGiveUp?.(message))
    // A listener may be what stores the message, so its failure must requeue the message.
    reporter.emitOrThrow('giveUp', message)
    this.givenUp++
    return false
  }
}
