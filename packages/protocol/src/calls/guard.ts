// Makes a class check the calls of its methods, its listeners, and the use of members that it lacks.

import type { Advice } from './advice.ts'
import { checkListener, emitProblem, type Events } from './listeners.ts'
import { missingMembers } from './missing.ts'
import {
  type Parameter,
  problemsOf,
  type Signature,
  unboundText,
  warnOfArguments,
} from './signature.ts'
import { tagOf } from './warnings.ts'

type Method = (this: unknown, ...given: unknown[]) => unknown
type MethodName<T> = {
  [Name in keyof T & string]-?: T[Name] extends (...given: never[]) => unknown ? Name : never
}[keyof T & string]

/**
 * The parameters of every method, so that the compiler refuses a new method until it is listed.
 * `internal` marks a method that is not public. `{ inline }` marks one that runs for each message,
 * and therefore calls `checkCall` itself when a cheap test fails, instead of being wrapped.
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
  /** The methods that return a promise although they are not `async`. Their refusal is a rejection. */
  readonly rejecting?: readonly string[]
  /** Set for another library's API, which ignores what does not fit. Such a call only gets a warning. */
  readonly isLenient?: boolean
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
  const { methods, hints = {}, rejecting = [], events, lacks = {} } = api as Api
  for (const [name, parameters] of Object.entries<unknown>(methods)) {
    if (!Array.isArray(parameters)) continue
    const hint = (hints as Readonly<Record<string, string>>)[name]
    const signature = { name: `${api.name}.${name}`, parameters, hint }
    const method = members[name]!
    const rejects = rejecting.includes(name) || tagOf(method) === 'AsyncFunction'
    defineMethod(prototype, name, checked(method, signature, rejects, api))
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
      const isOwn = Object.getPrototypeOf(this) === prototype
      const problem = isOwn ? emitProblem(api.name, events, given[0]) : undefined
      if (problem !== undefined) throw api.invalid(problem)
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

/** Wraps a method, so that it does not run with arguments that it would ignore or misread. */
function checked(
  method: Method,
  signature: Signature,
  rejects: boolean,
  api: Pick<Api, 'invalid' | 'isLenient'>,
): Method {
  const hasRules = signature.parameters.some((one) => typeof one !== 'string')
  const refuse = (text: string): unknown => {
    if (rejects) return Promise.reject(api.invalid(text))
    throw api.invalid(text)
  }
  const wrapper: Method = function () {
    if (this === undefined) return refuse(unboundText(signature))
    if (api.isLenient === true) warnOfArguments(signature, arguments)
    else if (hasRules || arguments.length > signature.parameters.length) {
      const problems = problemsOf(signature, arguments)
      if (problems.length > 0) return refuse(problems.join('; '))
    }
    return Reflect.apply(method, this, arguments) as unknown
  }
  return Object.defineProperty(wrapper, 'length', { value: method.length })
}
