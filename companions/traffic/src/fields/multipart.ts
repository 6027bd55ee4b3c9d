// The fields of a multipart/form-data body.

import { readable } from '../http/exchange.ts'

/**
 * Returns undefined unless the body is such a form, and whole.
 *
 * @param body one character for each byte, as is the result
 * @param edit returns a part's new content, or undefined to keep it
 */
export function editMultipart(
  body: string,
  contentType: string,
  edit: (name: string, content: string) => string | undefined,
): string | undefined {
  const [, quoted, boundary = quoted] =
    /;\s*boundary=(?:"([^"]+)"|([^\s;]+))/i.exec(contentType) ?? []
  if (boundary === undefined) return undefined
  const delimiter = `\r\n--${boundary}`
  const [preamble, ...rest] = `\r\n${body}`.split(delimiter)
  const end = rest.pop()
  if (end?.startsWith('--') !== true) return undefined
  const parts = rest.map((part) => {
    const from = part.indexOf('\r\n\r\n') + 4
    const head = part.slice(0, from)
    const [, inQuotes, name = inQuotes] = /;\s*name=(?:"([^"]*)"|([^\s;]+))/i.exec(head) ?? []
    return { head, name, content: part.slice(from) }
  })
  if (parts.some(({ name }) => name === undefined)) return undefined
  const edited = parts.map(({ head, name, content }) => {
    const value = edit(readable(name!), readable(content))
    return head + (value === undefined ? content : Buffer.from(value).toString('latin1'))
  })
  return [preamble, ...edited, end].join(delimiter).slice(2)
}
