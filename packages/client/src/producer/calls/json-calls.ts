// Publishes values as JSON. While an asynchronous schema validates one, later ones wait, so that
// they keep their order. So do plain publishes to the same topic.

import { asError } from '@tsq/protocol'
import { isOptions, jsonText, checkCall, warnOnce } from '@tsq/protocol/calls'

import { invalidArgument } from '../../api/constructors.ts'
import type { Body } from '../../body.ts'
import { ArgumentError, QueueFullError } from '../../errors.ts'
import {
  invalid,
  isSchema,
  SCHEMA_KIND,
  type SchemaResult,
  type TypedTopic,
  validateJson,
} from '../../schema.ts'
import { isThenable } from '../../thenable.ts'
import { startTimeout } from '../../timers.ts'
import type { PublishOptions } from '../publish-options.ts'
import type { SendQueue } from '../send-queue.ts'
import type { PublishCalls } from './traced-calls.ts'
import { isInValidation, runValidation } from './validation-context.ts'

type Target = string | TypedTopic
type Send<R> = (topic: string, bodies: readonly string[]) => Promise<R>

/** The start of an object or of an array of objects, as JSON. */
const ENCODED = /^\[?\{"/
const ROUTING_KEY = /^[a-z][\w.:-]{0,63}$/i
const NO_ROUTING_KEY =
  "publishJson publishes its second argument, here a string, and reads its third as options. There is no routing key; put the event's type in the value, as in { type: 'order.paid' }. If the string is the value, give the topic a schema"
const ENCODED_TWICE =
  'publishJson got text that is JSON already, so consumers and filters see one string; pass the value itself, or call publish'

export class JsonCalls {
  readonly #queue: SendQueue
  readonly #calls: PublishCalls
  /** Plain publishes that go behind the waiting calls. */
  readonly #queued: PublishCalls
  /** The calls that have not reached the queue yet, each with the function that rejects it. */
  readonly #waiting = new Set<(error: Error) => void>()
  /** How many of them each topic has. */
  readonly #waitingFor = new Map<string, number>()
  /** Resolves when they all have. Never rejects. */
  #last: Promise<unknown> = Promise.resolve()
  #closing: Promise<void> | undefined

  constructor(queue: SendQueue, calls: PublishCalls) {
    this.#queue = queue
    this.#calls = calls
    this.#queued = {
      publish: (topic, body, options) =>
        this.#sendLater(topic, options, (all) => calls.publish(topic, body, all)),
      publishForId: (topic, body, options) =>
        this.#sendLater(topic, options, (all) => calls.publishForId(topic, body, all)),
      publishMany: (topic, bodies, options) =>
        this.#sendLater(topic, options, (all, own) => calls.publishMany(topic, own, all), bodies),
      publishDeferred: (topic, body, delayMs, options) =>
        this.#sendLater(topic, options, (all) => calls.publishDeferred(topic, body, delayMs, all)),
    }
  }

  /**
   * The calls for a plain publish, which must not overtake a value for its topic that is being
   * validated. A schema may await a publish of its own, so that one does not wait.
   */
  plainCallsFor(topic: string): PublishCalls {
    const mustWait = this.#waiting.size > 0 && this.#waitingFor.has(topic) && !isInValidation()
    return mustWait ? this.#queued : this.#calls
  }

  publish(target: Target, value: unknown, options: PublishOptions | undefined): Promise<void> {
    if (isRoutingKey(target, value, options)) return Promise.reject(invalidArgument(NO_ROUTING_KEY))
    return this.#publish(target, [value], (topic, [body]) =>
      this.#calls.publish(topic, body!, options),
    )
  }

  publishForId(
    target: Target,
    value: unknown,
    options: PublishOptions | undefined,
  ): Promise<string | undefined> {
    if (isRoutingKey(target, value, options)) return Promise.reject(invalidArgument(NO_ROUTING_KEY))
    return this.#publish(target, [value], (topic, [body]) =>
      this.#calls.publishForId(topic, body!, options),
    )
  }

  publishMany(
    target: Target,
    values: readonly unknown[],
    options: PublishOptions | undefined,
  ): Promise<void> {
    return this.#publish(target, values, (topic, bodies) =>
      this.#calls.publishMany(topic, bodies, options),
    )
  }

  /** As the queue's, including the calls that are being validated. */
  flush(): Promise<void> {
    const flush = (): Promise<void> => this.#queue.flush()
    return this.#waiting.size === 0 ? flush() : this.#last.then(flush)
  }

  /**
   * As the queue's, after waiting up to `closeTimeoutMs` for the calls that are being validated.
   */
  close(): Promise<void> {
    return (this.#closing ??= this.#waiting.size === 0 ? this.#queue.close() : this.#closeLater())
  }

  async #closeLater(): Promise<void> {
    await new Promise<void>((resolve) => {
      const timeout = startTimeout(this.#queue.options.closeTimeoutMs, resolve)
      void this.#last.then(() => timeout.stop()).then(resolve)
    })
    for (const reject of this.#waiting) reject(this.#queue.closedError())
    await this.#queue.close()
  }

  #publish<R>(target: Target, values: readonly unknown[], send: Send<R>): Promise<R> {
    try {
      this.#checkRoom()
      const bodies = bodiesOf(values)
      const topic = typeof target === 'string' ? target : checked(target).topic
      const validating =
        typeof target === 'string' ? undefined : runValidation(() => validate(target, bodies))
      if (validating === undefined && this.#waiting.size === 0) return send(topic, bodies)
      return this.#sendInTurn(topic, validating, () => send(topic, bodies))
    } catch (error) {
      return Promise.reject(asError(error))
    }
  }

  #checkRoom(): void {
    if (this.#closing !== undefined) throw this.#queue.closedError()
    const { maxPendingMessages } = this.#queue.options
    if (this.#waiting.size < maxPendingMessages) return
    const text = `${maxPendingMessages} publishes are being validated (see the option maxPendingMessages)`
    throw new QueueFullError(text)
  }

  /** Copies the options and the list of bodies, because the caller may reuse them once the call has returned. */
  async #sendLater<R>(
    topic: string,
    options: PublishOptions | undefined,
    send: (options: PublishOptions | undefined, bodies: readonly Body[]) => Promise<R>,
    bodies: readonly Body[] = [],
  ): Promise<R> {
    this.#checkRoom()
    const list = Array.isArray(bodies) ? [...(bodies as readonly Body[])] : bodies
    const copy = options !== undefined && isOptions(options) ? copyOf(options) : options
    return this.#sendInTurn(topic, undefined, () => send(copy, list))
  }

  #sendInTurn<R>(
    topic: string,
    validating: Promise<void> | undefined,
    send: () => Promise<R>,
  ): Promise<R> {
    return new Promise((resolve, reject) => {
      this.#waiting.add(reject)
      this.#waitingFor.set(topic, (this.#waitingFor.get(topic) ?? 0) + 1)
      this.#last = Promise.allSettled([validating, this.#last]).then(([validated]) => {
        this.#waiting.delete(reject)
        const left = this.#waitingFor.get(topic)! - 1
        if (left === 0) this.#waitingFor.delete(topic)
        else this.#waitingFor.set(topic, left)
        if (validated.status === 'rejected') return reject(asError(validated.reason))
        return void send().then(resolve, reject)
      })
    })
  }
}

/**
 * Returns the body that `publishJson` would send, for messages that take another way to nsqd.
 *
 * @throws {ValidationError} if the value does not match the topic's schema.
 * @category Message
 */
export async function encodeJson<Input>(
  topic: TypedTopic<Input, unknown>,
  value: NoInfer<Input>,
): Promise<string> {
  if (arguments.length > 2)
    checkCall({ name: 'encodeJson', parameters: ['topic', 'value'] }, arguments, invalidArgument)
  const bodies = bodiesOf([value])
  await validate(checked(topic), bodies)
  return bodies[0]!
}

function copyOf(options: PublishOptions): PublishOptions {
  const { headers } = options
  return { ...options, ...(isOptions(headers) && { headers: { ...headers } }) }
}

function checked(target: TypedTopic): TypedTopic {
  if (isSchema(target?.schema)) return target
  const text = `the topic must be a name, or { topic, schema } with ${SCHEMA_KIND}`
  throw new ArgumentError('ERR_ARGUMENT', text)
}

function bodiesOf(values: readonly unknown[]): string[] {
  if (!Array.isArray(values)) {
    throw new ArgumentError('ERR_BODY_TYPE', 'a batch must be an array of values')
  }
  return Array.from(values, (value: unknown) => {
    if (typeof value === 'string' && ENCODED.test(value)) warnOnce('publishJson', ENCODED_TWICE)
    return jsonText('the value', value, invalidBody)
  })
}

/**
 * Whether the call is `publishJson(topic, 'order.paid', { id })`, in amqplib's order of arguments, whose
 * event would be read as options. A schema, another option, or an id or key that repeats the string shows that it is not.
 */
function isRoutingKey(
  target: Target,
  value: unknown,
  options: PublishOptions | undefined,
): boolean {
  if (typeof value !== 'string' || options === undefined || typeof target !== 'string') return false
  for (const name in options) if (name !== 'id' && name !== 'key') return false
  return options.id !== value && options.key !== value && ROUTING_KEY.test(value)
}

function invalidBody(text: string): Error {
  return new ArgumentError('ERR_BODY_TYPE', text)
}

/**
 * Validates the JSON instead of the values, since that is what consumers get: a Date arrives as a
 * string. Returns a promise only if the schema is asynchronous.
 */
function validate(
  { topic, schema }: TypedTopic,
  bodies: readonly string[],
): Promise<void> | undefined {
  const check = (results: readonly SchemaResult<unknown>[]): undefined => {
    for (const [i, { issues }] of results.entries()) {
      if (issues) throw invalid(`message${results.length > 1 ? ` ${i}` : ''} for ${topic}`, issues)
    }
  }
  const results = bodies.map((body) => validateJson(schema, body))
  if (!results.some(isThenable)) return check(results as SchemaResult<unknown>[])
  return Promise.all(results.map(async (result) => result)).then(check)
}
