// Bodies as JSON values: one, or one for each line or event.

import { parseJson } from '@tsq/daemon/json'

import { textOf } from '../../http/content.ts'

export type Format = 'json' | 'line' | 'event'

/** Returns undefined for any other body. */
export function formatOf(body: Buffer, type: string): Format | undefined {
  if (/event-stream/i.test(type)) return 'event'
  if (/ndjson|jsonl|json-seq|stream\+json/i.test(type)) return 'line'
  const isTyped = /json/i.test(type)
  const [value] = documentsIn(body, 'json') ?? []
  if (value !== undefined) return isTyped || typeof value === 'object' ? 'json' : undefined
  const lines = documentsIn(body, 'line') ?? []
  return lines.length > 0 && lines.every((line) => typeof line === 'object') ? 'line' : undefined
}

/** Returns undefined if the body does not have that format. @param isCut whether its last line may be incomplete */
export function documentsIn(body: Buffer, format: Format, isCut = false): unknown[] | undefined {
  const whole = isCut ? body.subarray(0, body.lastIndexOf('\n') + 1) : body
  const text = textOf(whole)?.replace(/^\uFEFF/, '')
  if (text === undefined) return undefined
  if (format === 'event') return eventsIn(text)
  try {
    if (format === 'json') return [parseJson(text)]
    // RFC 7464 begins each line with a record separator.
    const lines = text.replaceAll('\u001e', '').split('\n')
    return lines.filter((line) => line.trim() !== '').map(parseJson)
  } catch {
    return undefined
  }
}

/** Each complete event as `{ event, data }`. Comments, `id` and `retry` belong to the transport. */
function eventsIn(text: string): unknown[] {
  const blocks = text.replace(/\r\n?/g, '\n').split('\n\n').slice(0, -1)
  return blocks.flatMap((block) => {
    const valuesOf = (name: string): string[] =>
      block
        .split('\n')
        .flatMap((line) =>
          line.startsWith(`${name}:`) ? [line.slice(name.length + 1).replace(/^ /, '')] : [],
        )
    const lines = valuesOf('data')
    if (lines.length === 0) return []
    const data = lines.join('\n')
    const [json = data] = documentsIn(Buffer.from(data), 'json') ?? []
    return [{ event: valuesOf('event').at(-1) ?? 'message', data: json }]
  })
}
