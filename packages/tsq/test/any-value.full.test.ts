// Any value for any option or setting gives a result, or an error that names it. Whatever tsq writes, it can read.

import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { test } from 'node:test'

import { checkSettings, SETTINGS, SettingsError, TopicRules } from '@tsq/broker'
import { type Option, type OptionTable, resolveOptions } from '@tsq/daemon'
import { feedsOptions } from '@tsq/feeds'
import { nsqadminOptions } from '@tsq/nsqadmin'
import { nsqdOptions } from '@tsq/nsqd'
import { nsqlookupdOptions } from '@tsq/nsqlookupd'
import { TempFolder } from '@tsq/testing'
import * as fc from '@tsq/testing/fast-check'

import { openBroker } from '../src/index.ts'

const LIMITS = { maxReqTimeoutMs: 3_600_000 }
const PIECES = [
  ...'0 1 8 10 1000 1.5 10.000 -1 1e21 99999999999999999999 ms s h d KB MB GiB .. : = , / " “ ” off yes key json:/a high'.split(
    ' ',
  ),
  ' ',
  '\n',
  '\u2028',
  '\x7f',
  'é',
  '127.0.0.1:1',
]
const text = fc.array(fc.constantFrom(...PIECES), { maxLength: 4 }).map((parts) => parts.join(''))
const quoted = text.map((one) => JSON.stringify(one).replaceAll('\x7f', '\\u007f'))
const tomlScalar = fc.oneof(
  quoted,
  quoted,
  fc.constantFrom('0', '1', '-1', '8', '1000', '9223372036854775807', '0.5', '1e300', 'nan', 'inf'),
  fc.constantFrom('true', 'false', '2027-01-31', '07:00:00', '2027-01-31T07:00:00Z'),
)
const { toml } = fc.letrec<{ toml: string }>((tie) => ({
  toml: fc.oneof(
    { maxDepth: 2 },
    tomlScalar,
    fc.array(tie('toml'), { maxLength: 2 }).map((items) => `[${items.join(', ')}]`),
    fc.tuple(quoted, tie('toml')).map(([key, value]) => `{ ${key} = ${value} }`),
  ),
}))
const json = fc.oneof(
  text,
  fc.nat(2_000),
  fc.double(),
  fc.dictionary(text, fc.oneof(fc.nat(9), text), { maxKeys: 2 }),
  fc.jsonValue({ maxDepth: 1 }),
)

function resolve(table: OptionTable, file: string) {
  return resolveOptions(table, {
    program: 'p',
    argv: ['--config=f'],
    env: {},
    readFile: () => file,
  })
}

for (const [program, table] of Object.entries<OptionTable>({
  nsqdOptions,
  nsqlookupdOptions,
  nsqadminOptions,
  feedsOptions,
})) {
  test(`${program}: each takes any TOML value or names itself, and reads what it prints`, async () => {
    const values = await fc.sample(toml, { numRuns: 60 })
    for (const [name, option] of Object.entries<Option<unknown>>(table)) {
      for (const written of values) {
        const file = `${option.key} = ${written}`
        const result = resolve({ [name]: option }, file)
        if (result.kind === 'error') {
          assert.ok(
            [option.key, option.flag].some((one) => result.message.includes(one)),
            `${file}: ${result.message}`,
          )
          assert.doesNotMatch(
            result.message,
            /Cannot (read|convert)|is not a function|BigInt/,
            file,
          )
        } else if (result.kind === 'options' && !option.isList && !option.isFileOnly) {
          const printed = option.format(result.values[name])
          if (printed !== '') assert.equal(option.format(option.parse(printed)), printed, file)
        }
      }
    }
  })
}

function canonical(name: string, raw: unknown): unknown {
  try {
    return checkSettings({ [name]: raw }, 'topic', LIMITS)[name]
  } catch (error) {
    assert.ok(error instanceof SettingsError && error.message.startsWith(name), String(error))
    return undefined
  }
}

test('each setting takes any JSON or TOML value or names itself, and reads what it stores', async () => {
  const tables = (await fc.sample(toml, { numRuns: 150 })).flatMap((written) => {
    const result = resolve({ topics: nsqdOptions.topics }, `[[topics]]\nvalue = ${written}`)
    return result.kind === 'options' ? (result.values['topics'] as { value: unknown }[]) : []
  })
  const values = [...(await fc.sample(json, { numRuns: 500 })), ...tables.map(({ value }) => value)]
  for (const { name } of SETTINGS) {
    for (const raw of values) {
      const stored = canonical(name, raw)
      if (stored === undefined || stored === null) continue
      assert.equal(
        canonical(name, JSON.parse(JSON.stringify(stored))),
        stored,
        `${name}=${JSON.stringify(raw)}`,
      )
      if (name === 'partitions') continue
      const { warnings } = new TopicRules([{ match: 't', [name]: raw }], LIMITS)
      assert.ok(warnings.every((warning) => warning.includes(name)))
    }
  }
})

test('nsqd can read the options that openBroker saves', async () => {
  using folder = new TempFolder('any-value')
  const topics = [{ match: 'mail', fair_by: 'key', fair_weights: { 'New York': 8, 'a.b': 1 } }]
  const body = { text: '\x7f', nothing: null }
  const schedules = [
    { name: 's', topic: 't', every: '1h', body },
    { name: 'd', topic: 't', every: '1h', body: '\x7f' },
  ]
  await (await openBroker({ dataPath: folder.path, topics, schedules } as never)).close()
  const file = readdirSync(folder.path).find((name) => /\.(toml|cfg)$/.test(name))!
  const saved = resolve(nsqdOptions, readFileSync(folder.at(file), 'utf8'))
  assert.equal(saved.kind, 'options')
  assert.deepEqual(saved.values['topics'], topics)
  assert.deepEqual(saved.values['schedules'], [
    { ...schedules[0], body: JSON.stringify(body) },
    schedules[1],
  ])
})
