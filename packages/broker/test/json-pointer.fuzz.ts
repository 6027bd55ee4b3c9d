// Compares JsonPointer with JSON.parse on random documents, some of them invalid. To run any number of them:
//
//   node packages/broker/dist/test/json-pointer.fuzz.js 10000000 <seed>

import assert from 'node:assert/strict'
import process from 'node:process'
import { pathToFileURL } from 'node:url'

import { longRunSeed, parseNumber, Random } from '@tsq/testing'

import { JsonPointer } from '../src/json/json-pointer.ts'

const NAMES = ['id', '0', 'a', 'a/b', '~', 'é', '"', '\\', '', '__proto__', '😀']
const SCALARS = ['7', '-0', '1.5e-3', '1E+9', '0.10', 'true', 'null', '""', '"x y"', '"\\u00e9\\n"']
const SPACES = ['', '', '', ' ', '\n\t', '\r ']
const MAX_STEPS = 3

/** The names of members that lead into a document, if there are any. */
function pathInto(random: Random, document: unknown): string[] {
  const names: string[] = []
  for (let value = document; names.length < MAX_STEPS;) {
    if (typeof value !== 'object' || value === null) break
    const members = Object.entries(value)
    if (members.length === 0) break
    const [name, member] = random.pick(members)
    names.push(name)
    value = member
  }
  return names.length > 0 ? names : [random.pick(NAMES)]
}

function escaped(random: Random, name: string): string {
  if (random.chance(0.9)) return JSON.stringify(name)
  const units = Array.from({ length: name.length }, (_, i) => name.charCodeAt(i))
  return `"${units.map((unit) => `\\u${unit.toString(16).padStart(4, '0')}`).join('')}"`
}

function documentOf(random: Random, levels: number): string {
  const space = (): string => random.pick(SPACES)
  const kind = levels === 0 ? 0 : random.below(5)
  if (kind === 0) return random.pick(SCALARS)
  const values = Array.from({ length: random.below(5) }, () => documentOf(random, levels - 1))
  if (kind === 1) return `[${values.map((value) => space() + value + space()).join(',')}]`
  const members = values.map(
    (value) =>
      `${space()}${escaped(random, random.pick(NAMES))}${space()}:${space()}${value}${space()}`,
  )
  return `{${members.join(',')}${space()}}`
}

/** Changes, removes or adds a few bytes. */
function broken(random: Random, document: Buffer): Buffer {
  const bytes = [...document]
  for (let i = random.between(1, 3); i > 0; i--) {
    const byte = random.chance(0.8)
      ? random.pick([...Buffer.from('{}[]",:\\0e-. u')])
      : random.below(256)
    bytes.splice(
      random.below(bytes.length + 1),
      random.below(2),
      ...(random.chance(0.5) ? [byte] : []),
    )
  }
  return Buffer.from(bytes)
}

/** The value according to JSON.parse; undefined unless it is a string or number. */
function parsed(document: Buffer, names: readonly string[]): unknown {
  let value: unknown
  try {
    value = JSON.parse(document.toString())
  } catch {
    return undefined
  }
  for (const name of names) {
    const isObject = typeof value === 'object' && value !== null
    if (!isObject || !Object.hasOwn(value as object, name)) return undefined
    value = (value as Record<string, unknown>)[name]
  }
  return typeof value === 'string' || typeof value === 'number' ? value : undefined
}

/** Returns how many documents had a value, and how many were invalid JSON. */
export function checkAgainstParse(count: number, seed: number): { values: number; broken: number } {
  const random = new Random(seed)
  const seen = { values: 0, broken: 0 }
  for (let i = 0; i < count; i++) {
    const whole = Buffer.from(documentOf(random, random.between(1, MAX_STEPS + 1)))
    const document = random.chance(0.4) ? broken(random, whole) : whole
    const names = pathInto(random, JSON.parse(whole.toString()))
    const steps = names.map((name) => name.replaceAll('~', '~0').replaceAll('/', '~1'))
    const pointer = new JsonPointer(`/${steps.join('/')}`)
    const expected = parsed(document, names)
    const hasValue = pointer.find(document, 0, document.length)
    const text = hasValue ? document.toString('utf8', pointer.start, pointer.end) : undefined
    if (!Object.is(text === undefined ? undefined : JSON.parse(text), expected)) {
      const where = `/${steps.join('/')} in ${JSON.stringify(document.toString())}`
      assert.fail(`seed ${seed}, document ${i}: found ${text} for ${where}`)
    }
    if (hasValue) seen.values += 1
    if (!isJson(document)) seen.broken += 1
  }
  return seen
}

function isJson(document: Buffer): boolean {
  try {
    JSON.parse(document.toString())
    return true
  } catch {
    return false
  }
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) {
  const seed = parseNumber(process.argv[3] ?? longRunSeed())
  const { values, broken: invalid } = checkAgainstParse(
    parseNumber(process.argv[2] ?? 1_000_000),
    seed,
  )
  process.stdout.write(
    `seed ${seed}: ${values} values found, ${invalid} documents were invalid JSON\n`,
  )
}
