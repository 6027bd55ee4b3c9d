import { stringifyExactJson } from './exact-json.ts'

/** A header value that is already JSON and is written as it is. */
export class RawJson {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }
}

/** The headers as a JSON object. Like `JSON.stringify`, it omits values that JSON cannot represent. */
export function encodeHeaders(headers: Readonly<Record<string, unknown>>): string {
  // Most headers are strings, and one call is much faster than two for each.
  if (Object.values(headers).every((value) => typeof value === 'string'))
    return JSON.stringify(headers)
  const members: string[] = []
  for (const [name, value] of Object.entries(headers)) {
    const json = value instanceof RawJson ? value.text : stringifyExactJson(value)
    if (json !== undefined) members.push(`${JSON.stringify(name)}:${json}`)
  }
  return `{${members.join(',')}}`
}
