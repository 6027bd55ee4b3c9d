// Makes a class check the calls of its methods, its listeners, and the use of members that it lacks.

import type { Advice } from './advice.ts'
import { checkEmit, checkListener, type Events } from './listeners.ts'
import { missingMembers } from './missing.ts'
import {
  type Parameter,
  type Problem,
  problemsOf,
  unboundText,
  type Signature,
  warnOfExtraArguments,
} from './signature.ts'
import { warnOnce } from './warnings.ts'

type Method = (this: unknown, ...given: unknown[]) => unknown
type MethodName<T> = {
  [Name in keyof T & string]-?: T[Name] extends (...given: never[]) => unknown ? Name : never
}[keyof T & string]

/**
 * The parameters of every method, so that the compiler refuses a new method until it is listed.
 * `internal` marks a method that is not public. `{ inline }` marks one that runs for each message,
 * and therefore calls `warnOfArguments` itself when a cheap test fails, instead of being wrapped.
 */
export type Methods<T, Inherited = unknown> = {
  readonly [Name in Exclude<MethodName<T>, keyof Inherited>]:
    | readonly Parameter[]
    | { readonly inline: Signature }
    | 'internal'
}

export interface Api<T = unknown, Inherited = unknown> {
  /** What a program usually calls an instance, such as `queue`. */
  readonly name: string
  readonly methods: Methods<T, Inherited>
  /** For each method, the `hint` of its signature. */
  readonly hints?: Readonly<Partial<Record<keyof Methods<T, Inherited>, string>>>
  readonly events?: Events
  /** What to use instead of the methods and fields that other tools have. */
  readonly lacks?: Advice
  /** Makes the library's own error for an invalid argument. */
  invalid(text: string): Error
}

/** The key under which a guarded prototype has its {@link Api}, from which a test tries every call. */
export const API = Symbol.for('tsq.api')

export function guard<T extends object, Inherited>(prototype: T, api: Api<T, Inherited>): void {
  const members = prototype as Record<string, Method>
  const { methods, hints = {}, events, lacks = {} } = api as Api
  for (const [name, parameters] of Object.entries<unknown>(methods)) {
    if (!Array.isArray(parameters)) continue
    const hint = (hints as Readonly<Record<string, string>>)[name]
    const signature = { name: `${api.name}.${name}`, parameters, hint }
    defineMethod(prototype, name, checked(members[name]!, signature, api))
  }
  // What follows goes into a prototype between the class and its parent, so that a program that lists
  // the class's members finds only the real ones.
  const between = Object.create(Object.getPrototypeOf(prototype) as object) as object
  // `once` and `prependOnceListener` call these.
  for (const name of events === undefined ? [] : ['on', 'addListener', 'prependListener']) {
    const inherited = members[name]!
    defineMethod(between, name, function (event, listener) {
      checkListener(api.name, events!, event, listener)
      return inherited.call(this, event, listener)
    })
  }
  if (events?.sendsWith !== undefined) {
    // Looked up at each call, because `node:domain` and tracers replace the inherited method.
    const parent = Object.getPrototypeOf(between) as Record<string, Method>
    defineMethod(between, 'emit', function (...given) {
      // A subclass may have events of its own.
      if (Object.getPrototypeOf(this) === prototype) checkEmit(api.name, events, given[0])
      return parent['emit']!.apply(this, given)
    })
  }
  Object.defineProperties(
    between,
    missingMembers(lacks, (name) => `${api.name}.${name} does not exist`),
  )
  Object.setPrototypeOf(prototype, between)
  Object.defineProperty(prototype, API, { value: api })
}

function defineMethod(prototype: object, name: string, value: Method): void {
  Object.defineProperty(value, 'name', { value: name })
  Object.defineProperty(prototype, name, { value, writable: true, configurable: true })
}

/**
 * Wraps a method. The method always runs, even with an argument that does not fit, because an
 * earlier release may have accepted that argument. The outcome decides what the caller is told: a
 * call that succeeds gets a warning, a call that trips over the argument gets the explanation in
 * place of the engine's `TypeError`, and the method's own refusal stands.
 */
function checked(method: Method, signature: Signature, api: Pick<Api, 'invalid'>): Method {
  const hasRules = signature.parameters.some((one) => typeof one !== 'string')
  const explaining = (self: unknown, given: IArguments, problems: readonly Problem[]): unknown => {
    const onValue = (value: unknown): unknown => {
      for (const { subject, text } of problems) warnOnce(subject, text)
      return value
    }
    const onError = (error: unknown): never => {
      if ((error as Error | null)?.name !== 'TypeError') throw error
      throw api.invalid(problems.map(({ text }) => text).join('; '))
    }
    try {
      const result: unknown = Reflect.apply(method, self, given)
      return result instanceof Promise ? result.then(onValue, onError) : onValue(result)
    } catch (error) {
      return onError(error)
    }
  }
  const wrapper: Method = function () {
    if (this === undefined) throw api.invalid(unboundText(signature))
    if (arguments.length > signature.parameters.length) warnOfExtraArguments(signature, arguments)
    const problems = hasRules ? problemsOf(signature, arguments) : undefined
    if (problems === undefined || problems.length === 0)
      return Reflect.apply(method, this, arguments) as unknown
    return explaining(this, arguments, problems)
  }
  return Object.defineProperty(wrapper, 'length', { value: method.length })
}
