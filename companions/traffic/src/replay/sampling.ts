// `--sample` with `--sample-key`: keeps all messages of some keys, and none of the others.

import { parseJson } from '@tsq/daemon/json'
import { valueAt } from '@tsq/expression'

import type { RecordedPublish } from '../record/format/recorded.ts'
import type { RecordedMessage } from '../record/messages.ts'

const WORD = 2 ** 32

/** Returns a message's key; undefined or null if it has none. */
type KeyReader = (message: RecordedMessage, publish: RecordedPublish) => unknown

const READERS: Readonly<Record<string, KeyReader>> = {
  topic: (_, { topic }) => topic,
  client: (_, { connection }) => connection.client.replace(/:\d+$/, ''),
  client_id: (_, { connection }) => connection.clientId || undefined,
  body: ({ body }) => body.toString('latin1'),
}

export const SAMPLE_KEYS = `body.json.PATH, header.NAME, ${Object.keys(READERS).join(', ')}`

/** Returns undefined for an invalid name. */
export function keyReaderFor(name: string): KeyReader | undefined {
  const [, path] = /^body\.json\.([^.]+(?:\.[^.]+)*)$/.exec(name) ?? []
  const [, header] = /^header\.(.+)$/.exec(name) ?? []
  const steps = path?.split('.')
  if (steps !== undefined) return ({ body }) => valueAt(jsonIn(body), steps)
  if (header !== undefined) return ({ headers }) => valueAt(headers, [header])
  return Object.hasOwn(READERS, name) ? READERS[name] : undefined
}

export class KeySampler {
  /** Messages that were left out because they have no key. */
  withoutKey = 0
  readonly #keyOf: KeyReader
  readonly #share: number

  /** @param name valid for `keyReaderFor` @param share of the keys to keep, from 0 to 1 */
  constructor(name: string, share: number) {
    this.#keyOf = keyReaderFor(name)!
    this.#share = share
  }

  /** The messages of a publish that are in the sample. */
  select(publish: RecordedPublish, messages: readonly RecordedMessage[]): RecordedMessage[] {
    return messages.filter((message) => {
      const key = this.#keyOf(message, publish) ?? undefined
      if (key === undefined) this.withoutKey += 1
      return key !== undefined && isKeySampled(key, this.#share)
    })
  }
}

export function isKeySampled(key: unknown, share: number): boolean {
  // The number 7 and the string "7" are the same key.
  return shareOf(hashOf(typeof key === 'string' ? key : JSON.stringify(key))) < share
}

/** Spreads 32-bit numbers evenly from 0 to 1. The result must never change: users rely on the same sample. */
export function shareOf(number: number): number {
  const mixed = Math.imul(number ^ (number >>> 15), 0x85eb_ca6b)
  return (Math.imul(mixed ^ (mixed >>> 13), 0xc2b2_ae35) >>> 0) / WORD
}

/** FNV-1a. */
function hashOf(text: string): number {
  let hash = 0x811c_9dc5
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x0100_0193)
  return hash
}

export function jsonIn(body: Buffer): unknown {
  try {
    return parseJson(body.toString())
  } catch {
    return undefined
  }
}
