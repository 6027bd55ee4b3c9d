// Calls every public function, method and event with an extra argument,
// an unknown option, arguments of the wrong types and an unknown event. Each must be refused,
// except that nsqjs's classes and a listener only get a warning.

import assert from 'node:assert/strict'
import { EventEmitter } from 'node:events'
import { test } from 'node:test'

import { kindOf } from '@tsq/protocol/calls'

import {
  apiOf,
  type Call,
  type Callable,
  exportedCalls,
  EXPORTS,
  isClass,
  methodsOf,
  prototypesOf,
} from './calls.ts'
import { isRaw, type Outcome, outcomeOf } from './outcome.ts'
import { INSTANCES, Scene } from './subjects.ts'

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
  const faults: string[] = []
  for (const call of exportedCalls()) faults.push(...(await faultsOf(scene, call)))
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
