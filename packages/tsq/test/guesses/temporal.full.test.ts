// Finds every parameter and option that takes a time by its name, and gives it the values of Temporal.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { type Call, exportedCalls, methodsOf } from './calls.ts'
import { outcomeOf } from './outcome.ts'
import { INSTANCES, Scene } from './subjects.ts'

const IN_MS = /^ms$|Ms$/
const AS_TEXT = /^(?:delay|timeout|retry|every|maxRunTime|keepFinished|from|position)$/
const isTime = (name: string): boolean => IN_MS.test(name) || AS_TEXT.test(name)
const HOLDERS = new Set(['options', 'changes', 'declaration'])
/** The options that no error lists, because they are nested, or nsqd checks them. */
const UNLISTED: Readonly<Record<string, readonly string[]>> = {
  Queue: [
    'options.keepDead.for',
    'options.keepFinished.for',
    'options.settings.ttl',
    'options.schedules.one.every',
  ],
  openBroker: ['options.msgTimeoutMs', 'options.shutdownGraceMs'],
  'Memberlist.create': ['options.rejoin.everyMs'],
  'admin.createChannel': ['options.settings.ttl', 'options.together.other.ttl'],
  'admin.declare': ['declaration.settings.ttl', 'declaration.defaults.ttl'],
  'admin.previewSettings': ['settings.retain_for', 'options.channels.c.ttl'],
  'admin.setChannelSettings': ['settings.ttl'],
  'admin.setSchedule': ['definition.every', 'definition.maxRunTime'],
  'admin.setTopicSettings': ['settings.retain_for', 'options.channels.c.ttl'],
}

async function errorOf(scene: Scene, call: Call, place: string, value: unknown): Promise<string> {
  const run = await call.prepare(scene)
  const given = withValue(call.valid(scene), place.split('.'), value) as object
  const { error } = await outcomeOf(() => run(...Object.values(given)))
  await outcomeOf(() => scene.close())
  // Each instance has its own queue.
  return error?.message.replaceAll(/\bq\d+\b/g, 'q') ?? ''
}

function withValue(holder: unknown, [name, ...rest]: string[], value: unknown): unknown {
  if (name === undefined) return value
  const fields = { ...(holder as Record<string, unknown>) }
  return { ...fields, [name]: withValue(fields[name], rest, value) }
}

async function placesOf(scene: Scene, call: Call): Promise<string[]> {
  const parameters = Object.keys(call.valid(scene))
  const places = [...parameters.filter(isTime), ...(UNLISTED[call.name] ?? [])]
  for (const holder of parameters.filter((name) => HOLDERS.has(name))) {
    const text = await errorOf(scene, call, `${holder}.unheardOf`, 1)
    const options = /the options are ([\w, ]+)/.exec(text)?.[1]!.trim().split(', ') ?? []
    places.push(...options.filter(isTime).map((option) => `${holder}.${option}`))
  }
  // This call takes its delay as an argument, and refuses the option.
  const isDeferred = call.name === 'producer.publishDeferred'
  return places.filter((place) => !isDeferred || place !== 'options.delayMs')
}

test('every time takes a duration, and refuses months and a date without a zone', async (t) => {
  const scene = await Scene.open(t)
  const calls = exportedCalls()
  for (const open of Object.values(INSTANCES)) {
    calls.push(...methodsOf(scene.keep(await open(scene)) as object, open))
    await outcomeOf(() => scene.close())
  }
  const tried: string[] = []
  // nsqjs's classes keep the API of nsqjs.
  for (const call of calls.filter(({ isLenient }) => !isLenient)) {
    for (const place of await placesOf(scene, call)) {
      const name = `${call.name} ${place}`
      const errorFor = (value: unknown): Promise<string> => errorOf(scene, call, place, value)
      const [text, duration] = [
        await errorFor(IN_MS.test(place) ? 5_000 : '5s'),
        await errorFor(Temporal.Duration.from('PT5S')),
      ]
      assert.equal(duration, text, name)
      assert.match(await errorFor(Temporal.Duration.from('P1M')), /no fixed length/, name)
      const date = Temporal.PlainDate.from('2030-01-31')
      assert.match(
        await errorFor(date),
        /PlainDate has no time zone|not a Temporal\.PlainDate/,
        name,
      )
      tried.push(name)
    }
  }
  t.diagnostic(tried.join(', '))
  assert.ok(tried.length > 100, `only ${tried.length} places were found`)
})
