// Decides which queues may share their connections: those with the same addresses, secret and TLS.

import { createHash } from 'node:crypto'

const numbers = new WeakMap<object, number>()
let lastNumber = 0

/**
 * A text that is equal for two values exactly if they are interchangeable as options. Plain data is
 * compared by its content. Anything else, such as a callback or a secure context, equals only itself.
 */
export function identityOf(options: unknown): string {
  return createHash('sha256').update(describe(options, [])).digest('base64')
}

/** @param parents the objects that contain the value, since options may refer to themselves. */
function describe(value: unknown, parents: readonly object[]): string {
  if (typeof value === 'string') return JSON.stringify(value)
  if (typeof value === 'function') return reference(value)
  if (typeof value !== 'object' || value === null) return String(value)
  if (value instanceof URL) return JSON.stringify(value.href)
  if (value instanceof Uint8Array) return `<${Buffer.from(value).toString('base64')}>`
  if (parents.includes(value)) return reference(value)
  const inner = (one: unknown): string => describe(one, [...parents, value])
  if (Array.isArray(value)) return `[${value.map(inner).join()}]`
  if (Object.getPrototypeOf(value) !== Object.prototype) return reference(value)
  const fields = Object.entries(value)
    .filter(([, one]) => one !== undefined)
    .map(([name, one]) => `${JSON.stringify(name)}:${inner(one)}`)
  return `{${fields.toSorted().join()}}`
}

/** Stands for an object that equals only itself. */
function reference(value: object): string {
  if (!numbers.has(value)) numbers.set(value, ++lastNumber)
  return `#${numbers.get(value)}`
}
