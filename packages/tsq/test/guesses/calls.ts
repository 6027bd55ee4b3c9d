// Finds every public function and method by reflection.

import assert from 'node:assert/strict'
import { EventEmitter } from 'node:events'

import { type Api, API, type Parameter, type Signature } from '@tsq/protocol/calls'

import * as tsq from '../../src/index.ts'
import * as gossip from '../../src/memberlist.ts'
import * as nsqjs from '../../src/nsqjs.ts'
import * as otel from '../../src/otel.ts'
import { ARGUMENTS, SAMPLES, type Scene } from './subjects.ts'

export type Callable = (...given: unknown[]) => unknown
export interface Call {
  readonly name: string
  /** Whether a warning will do. */
  readonly isLenient: boolean
  /** Valid arguments, by the names of their parameters. */
  valid(scene: Scene): Record<string, unknown>
  /** Makes the instance, if the call needs one. */
  prepare(scene: Scene): Promise<Callable>
}

/** NamedQueue is Queue under another type. */
export const EXPORTS = Object.entries({ ...tsq, ...nsqjs, ...otel, ...gossip }).filter(
  ([name, value]) =>
    typeof value === 'function' && !(value.prototype instanceof Error) && name !== 'NamedQueue',
) as [string, Callable][]
export const isClass = (value: Callable): boolean => /^class\b/.test(String(value))
const nameOf = (parameter: Parameter): string =>
  typeof parameter === 'string' ? parameter : parameter.name

/** The prototypes of an instance that this project has written. */
export function prototypesOf(instance: object): object[] {
  const prototype = Object.getPrototypeOf(instance) as object
  const isForeign = prototype === Object.prototype || prototype === EventEmitter.prototype
  if (isForeign) return []
  // guard() adds a prototype that belongs to no class.
  return [
    ...(Object.hasOwn(prototype, 'constructor') ? [prototype] : []),
    ...prototypesOf(prototype),
  ]
}

export function apiOf(prototype: object): Api {
  assert.ok(Object.hasOwn(prototype, API), `${prototype.constructor.name} does not call guard()`)
  return (prototype as { [API]: Api })[API]
}

export function methodsOf(instance: object, open: (scene: Scene) => unknown): Call[] {
  const prototypes = prototypesOf(instance)
  return prototypes.flatMap((prototype) => {
    // The methods of a base class may be left to the guard of the instance's own class.
    const hasGuard = Object.hasOwn(prototype, API)
    const api = apiOf(hasGuard ? prototype : prototypes[0]!)
    const methods = api.methods as Record<string, Parameter[] | { inline: Signature } | string>
    for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(prototype))) {
      if (typeof value !== 'function' || name in EventEmitter.prototype) continue
      assert.ok(name in methods, `${api.name}.${name} is not among the methods given to guard()`)
    }
    if (!hasGuard) return []
    return Object.entries(methods).flatMap(([name, entry]): Call[] => {
      if (entry === 'internal') return []
      const parameters =
        'inline' in Object(entry)
          ? (entry as { inline: Signature }).inline.parameters
          : (entry as Parameter[])
      const valid = parameters.map(nameOf).map((one) => {
        assert.ok(one in SAMPLES, `the parameter ${one} needs a sample`)
        const isSchedule = api.name === 'queue' && name === 'schedule' && one === 'options'
        return [one, isSchedule ? { every: '1h', data: 1 } : SAMPLES[one]] as const
      })
      const prepare: Call['prepare'] = async (scene) => {
        const self = scene.keep(await open(scene)) as Record<string, Callable>
        return (...given) => self[name]!(...given)
      }
      const isLenient = api.isLenient === true
      return [
        { name: `${api.name}.${name}`, isLenient, valid: () => Object.fromEntries(valid), prepare },
      ]
    })
  })
}

function callOf(name: string, callable: Callable): Call {
  assert.ok(name in ARGUMENTS, `${name} needs valid arguments`)
  const prepare: Call['prepare'] =
    async (scene) =>
    async (...given) => {
      const made = isClass(callable) ? Reflect.construct(callable, given) : await callable(...given)
      scene.keep(made)
      // nsqd checks some of a queue's options.
      if (made instanceof tsq.Queue) await made.ready()
    }
  return { name, isLenient: name in nsqjs, valid: ARGUMENTS[name]!, prepare }
}

/** Every exported function, constructor and static method. */
export function exportedCalls(): Call[] {
  return EXPORTS.flatMap(([name, value]) => {
    const statics = Object.entries(Object.getOwnPropertyDescriptors(value)).filter(
      ([, member]) => typeof member.value === 'function',
    )
    // A program gets these two from a factory and from a reader.
    const own = name === 'Memberlist' || name === 'Message' ? [] : [callOf(name, value)]
    return [
      ...own,
      ...statics.map(([key, member]) => callOf(`${name}.${key}`, member.value.bind(value))),
    ]
  })
}
