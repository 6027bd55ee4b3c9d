import type { Message } from '@tsq/client'
import { isJsonObject, parseJson } from '@tsq/daemon/json'

/** The syntax of `order_by` and `dedupe_by`: `json:` and a JSON pointer. */
export const KEY_SOURCE = /^json:(?:\/(?:[^/~]|~[01])*)+$/

/**
 * Returns a function that extracts a message's routing key: its `##key` header, else the value at `source` in its body,
 * else its deduplication id. As in nsqd, an empty string is not a key.
 *
 * @param source matches {@link KEY_SOURCE}, or is empty
 */
export function keyFinder(
  source: string,
): (message: Pick<Message, 'headers' | 'text'>) => string | undefined {
  const path = source
    .split('/')
    .slice(1)
    .map((name) => name.replaceAll('~1', '/').replaceAll('~0', '~'))
  return (message) => {
    const { '##key': key, '##id': id } = message.headers
    return (
      textOf(key) ??
      (source === '' ? undefined : textOf(valueAt(message.text(), path))) ??
      textOf(id)
    )
  }
}

function valueAt(body: string, path: readonly string[]): unknown {
  let value: unknown
  try {
    value = parseJson(body)
  } catch {
    return undefined
  }
  for (const name of path) {
    if (!(isJsonObject(value) || Array.isArray(value)) || !Object.hasOwn(value, name))
      return undefined
    value = (value as Readonly<Record<string, unknown>>)[name]
  }
  return value
}

function textOf(value: unknown): string | undefined {
  if (value === undefined || value === null || value === '') return undefined
  return typeof value === 'string' ? value : JSON.stringify(value)
}
