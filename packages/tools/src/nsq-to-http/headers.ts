// The headers of --header. Their values may have placeholders for properties of the message.

import { validateHeaderName, validateHeaderValue } from 'node:http'
import type { Message } from '@tsq/client'

/** The placeholders and their values. */
export const headerTokens: Readonly<
  Record<string, (message: Message, source: HeaderSource) => string>
> = {
  '<TOPIC>': (_, { topic }) => topic,
  '<CHANNEL>': (_, { channel }) => channel,
  '<ID>': ({ id }) => id,
  '<ATTEMPTS>': ({ attempts }) => String(attempts),
  '<TIMESTAMP>': ({ timestampNs }) => String(timestampNs),
  '<NSQD>': ({ address }) => address,
}

const TOKEN = new RegExp(Object.keys(headerTokens).join('|'), 'g')

/** The request sets these itself, whatever `--header` says. */
const RESERVED_HEADERS: ReadonlySet<string> = new Set([
  'host',
  'content-length',
  'transfer-encoding',
  'trailer',
])

interface HeaderSource {
  readonly topic: string
  readonly channel: string
}

export interface Header {
  readonly name: string
  readonly value: string
}

/** Parses `Name: value`; undefined for anything else. */
export function parseHeader(text: string): Header | undefined {
  const colon = text.indexOf(':')
  const name = text.slice(0, Math.max(0, colon)).trim()
  const value = text.slice(colon + 1).trim()
  if (colon < 0 || name === '' || value === '') return undefined
  try {
    validateHeaderName(name)
    validateHeaderValue(name, value)
  } catch {
    return undefined
  }
  return { name, value }
}

/** Makes the headers of each request: the tool's own, overridden by those of the user. */
export class HeaderTemplate {
  readonly #source: HeaderSource
  readonly #fixed: Readonly<Record<string, string>>
  readonly #perMessage: readonly Header[]

  /** If a name is repeated, ignoring case, the last value wins. */
  constructor(source: HeaderSource, own: readonly Header[], given: readonly Header[]) {
    const byName = new Map<string, Header>()
    for (const header of [...own, ...given]) {
      const key = header.name.toLowerCase()
      if (!RESERVED_HEADERS.has(key)) byName.set(key, header)
    }
    const all = [...byName.values()]
    const isFixed = ({ value }: Header): boolean => value.search(TOKEN) < 0
    this.#source = source
    this.#fixed = Object.fromEntries(all.filter(isFixed).map(({ name, value }) => [name, value]))
    this.#perMessage = all.filter((header) => !isFixed(header))
  }

  for(message: Message): Record<string, string> {
    const headers = { ...this.#fixed }
    for (const { name, value } of this.#perMessage) {
      headers[name] = value.replaceAll(
        TOKEN,
        (token) => headerTokens[token]?.(message, this.#source) ?? token,
      )
    }
    return headers
  }
}
