// Finds every public function, method and event by reflection, and calls each with an extra argument,
// an unknown option, arguments of the wrong types and an unknown event. Each must be refused,
// except that nsqjs's classes and a listener only get a warning.

import assert from 'node:assert/strict'
import { EventEmitter } from 'node:events'
import { test } from 'node:test'

import { type Api, API, kindOf, type Parameter, type Signature } from '@tsq/protocol/calls'

import * as tsq from '../../src/index.ts'
import * as gossip from '../../src/memberlist.ts'
import * as nsqjs from '../../src/nsqjs.ts'
import * as otel from '../../src/otel.ts'
import { isRaw, type Outcome, outcomeOf } from './outcome.ts'
import { ARGUMENTS, INSTANCES, SAMPLES, Scene } from './subjects.ts'

type Callable = (...given: unknown[]) => unknown
interface Call {
  readonly name: string
  /** Whether a warning will do. */
  readonly isLenient: boolean
  /** Valid arguments, by the names of their parameters. */
  valid(scene: Scene): Record<string, unknown>
  /** Makes the instance, if the call needs one. */
  prepare(scene: Scene): Promise<Callable>
}

const PROMISE = Promise.resolve()
const WRONG_ARGUMENTS = [7, 'text', true, null, new Date(), PROMISE, () => {}, [7], { a: 7 }]
const WRONG_OPTIONS = [NaN, PROMISE, () => {}]
/** These throw although they return a promise, because a handler need not await them. */
const THROWING = new Set(['consumer.close', 'job.holdQueue', 'job.updateProgress'])
const ANY_JSON = 'a number, a string, a boolean, null, a Date, an array, an object'

/** The types that a parameter or an option takes besides that of its sample, by its name. */
const ALSO_TAKES: Readonly<Record<string, string>> = {
  data: ANY_JSON,
  value: ANY_JSON,
  progress: ANY_JSON,
  'outbox.publish body': ANY_JSON,
  'createTestJob data': 'a Promise, a function, NaN',
  'createTestJob children': 'a function',
  // nsqjs ignores the data of `respond`, and so documents.
  'message.respond data': `${ANY_JSON}, a Promise, a function`,
  reason: `${ANY_JSON}, a Promise, a function`,
  delay: 'a Date, null',
  position: 'a Date',
  msg: ANY_JSON,
  msgs: ANY_JSON,
  // Any false value turns these off.
  'Outbox tracing': 'NaN',
  'Consumer onGiveUp': 'NaN',
  ...Object.fromEntries(
    'backoffStrategy deadLetter discoveryFilter holdQueue inject markCompleted onGiveUp onProgress onWait postpone updateProgress meta acceptsMember acceptsMerge isRestartOf ackPayload'
      .split(' ')
      .map((name) => [name, 'a function']),
  ),
}

/** NamedQueue is Queue under another type. */
const EXPORTS = Object.entries({ ...tsq, ...nsqjs, ...otel, ...gossip }).filter(
  ([name, value]) =>
    typeof value === 'function' && !(value.prototype instanceof Error) && name !== 'NamedQueue',
) as [string, Callable][]
const isClass = (value: Callable): boolean => /^class\b/.test(String(value))
const nameOf = (parameter: Parameter): string =>
  typeof parameter === 'string' ? parameter : parameter.name

/** The prototypes of an instance that this project has written. */
function prototypesOf(instance: object): object[] {
  const prototype = Object.getPrototypeOf(instance) as object
  const isForeign = prototype === Object.prototype || prototype === EventEmitter.prototype
  if (isForeign) return []
  // guard() adds a prototype that belongs to no class.
  return [
    ...(Object.hasOwn(prototype, 'constructor') ? [prototype] : []),
    ...prototypesOf(prototype),
  ]
}

function apiOf(prototype: object): Api {
  assert.ok(Object.hasOwn(prototype, API), `${prototype.constructor.name} does not call guard()`)
  return (prototype as { [API]: Api })[API]
}

function methodsOf(instance: object, open: (scene: Scene) => unknown): Call[] {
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

/** Returns the guesses that were ignored, or that the call tripped over. */
async function faultsOf(scene: Scene, call: Call): Promise<string[]> {
  const faults: string[] = []
  let prepared: Callable | undefined
  let returnsPromise: boolean | undefined
  const attempt = async (change: (given: unknown[]) => unknown): Promise<Outcome> => {
    const given = Object.values(call.valid(scene))
    change(given)
    const run = (prepared ??= await call.prepare(scene))
    let hasReturned = false
    const outcome = await outcomeOf(() => {
      const result = run(...given)
      hasReturned = true
      returnsPromise ??= result instanceof Promise
      return result
    })
    if (returnsPromise === true && !hasReturned && !call.isLenient && !THROWING.has(call.name))
      faults.push(`${call.name} throws instead of rejecting: ${outcome.text}`)
    // A refused call has changed nothing, so the next guess can use the same instance.
    if (outcome.error === undefined) {
      await outcomeOf(() => scene.close())
      prepared = undefined
    }
    return outcome
  }
  const control = await attempt(() => {})
  assert.deepEqual(control.warnings, [], call.name)
  const judge = (guess: string, { error, warnings }: Outcome, isTaken = false): void => {
    // Some controls fail, as for a schedule that does not exist. That error says nothing of a guess.
    const isRefused = error !== undefined && error.message !== control.error?.message
    if (error !== undefined && isRaw(error)) faults.push(`${call.name}, ${guess}: ${error.message}`)
    else if (!isRefused && !isTaken && !(call.isLenient && warnings.length > 0))
      faults.push(`${call.name} accepts ${guess}`)
  }
  const takes = (name: string, value: unknown): boolean =>
    [name, `${call.name} ${name}`].some((key) =>
      ALSO_TAKES[key]?.split(', ').includes(kindOf(value)),
    )

  judge('an extra argument', await attempt((given) => given.push({ extra: 1 })))
  for (const [i, [name, sample]] of Object.entries(call.valid(scene)).entries()) {
    for (const wrong of WRONG_ARGUMENTS) {
      // Without its options a client would connect to the default address.
      if (call.name === 'Queue' && name === 'options' && wrong === null) continue
      const isTaken = kindOf(wrong) === kindOf(sample) || takes(name, wrong)
      judge(`${kindOf(wrong)} as ${name}`, await attempt((given) => (given[i] = wrong)), isTaken)
    }
    if (!['options', 'changes', 'declaration'].includes(name)) continue
    const withOption = (option: string, value: unknown): Promise<Outcome> =>
      attempt((given) => (given[i] = { ...(given[i] as object), [option]: value }))
    const { text } = await withOption('unheardOf', 1)
    if (!text.includes('unheardOf')) faults.push(`${call.name} is silent about an unknown option`)
    for (const option of /the options are ([\w, ]+)/.exec(text)?.[1]!.trim().split(', ') ?? []) {
      for (const wrong of WRONG_OPTIONS)
        judge(
          `${kindOf(wrong)} as ${option}`,
          await withOption(option, wrong),
          takes(option, wrong),
        )
    }
  }
  await outcomeOf(() => scene.close())
  return faults
}

test('every exported class has an instance to try', () => {
  const classes = EXPORTS.filter(([, value]) => isClass(value)).map(([name]) => name)
  assert.deepEqual(
    classes.filter((name) => !(name in INSTANCES)),
    [],
  )
})

test('no function or constructor ignores what it is given', async (t) => {
  const scene = await Scene.open(t)
  const calls = EXPORTS.flatMap(([name, value]) => {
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
  const faults: string[] = []
  for (const call of calls) faults.push(...(await faultsOf(scene, call)))
  assert.deepEqual(faults, [])
})

for (const [subject, open] of Object.entries(INSTANCES)) {
  test(`no method or event of ${subject} ignores what it is given`, async (t) => {
    const scene = await Scene.open(t)
    const instance = scene.keep(await open(scene)) as object
    const faults: string[] = []
    const { events, lacks = {}, name } = apiOf(prototypesOf(instance)[0]!)
    if (instance instanceof EventEmitter) {
      for (const method of [
        'on',
        'once',
        'addListener',
        'prependListener',
        'prependOnceListener',
      ] as const) {
        const event = 'unheard-of'
        const { text } = await outcomeOf(() => void instance[method](event, () => {}))
        assert.match(text, new RegExp(`never emits "${event}"; its events are`))
      }
      for (const event of Object.keys(events!.emits))
        assert.equal((await outcomeOf(() => void instance.on(event, () => {}))).text, '')
    }
    for (const member of Object.keys(lacks).join(' ').split(' ').filter(Boolean)) {
      const { text } = await outcomeOf(() => assert.equal(Reflect.get(instance, member), undefined))
      assert.match(text, new RegExp(`^${name}.${member} does not exist; `))
    }
    await scene.close()
    for (const call of methodsOf(instance, open)) faults.push(...(await faultsOf(scene, call)))
    assert.deepEqual(faults, [])
  })
}
