// Masks a cookie that another header of its exchange repeats, as `X-Set-Cookie` does for pages on another origin.

import { MASK } from '../fields/redaction.ts'
import type { Exchange, Header, HttpMessage } from './exchange.ts'

const COOKIE_HEADER = /^(?:set-)?cookie\s*$/i
/** A shorter value, such as a language, occurs by chance. */
const MIN_VALUE_CHARS = 8

interface Cookie {
  readonly name: string
  readonly value: string
}

/**
 * @param given the exchange before masking
 * @param masked the same with its cookie headers masked
 * @param onLeft called with a header that has a cookie's value without its name. That may be an id that a replay needs.
 */
export function withoutRepeatedCookies(
  given: Exchange,
  masked: Exchange,
  onLeft: (header: string) => void,
): Exchange {
  const cookies = [given.request, given.response].flatMap((one) => (one ? cookiesOf(one) : []))
  if (cookies.length === 0) return masked
  const request = maskIn(masked.request, cookies, onLeft)
  const response = masked.response && maskIn(masked.response, cookies, onLeft)
  const isSame = request === masked.request && response === masked.response
  return isSame ? masked : { ...masked, request, response }
}

function cookiesOf({ headers }: HttpMessage): Cookie[] {
  return headers.flatMap(([header, text]) => {
    if (!COOKIE_HEADER.test(header)) return []
    const pairs = /^set/i.test(header) ? text.split(';', 1) : text.split(';')
    return pairs.flatMap((pair) => {
      const at = pair.indexOf('=')
      const [name, value] = [pair.slice(0, at + 1).trim(), pair.slice(at + 1).trim()]
      return at > 0 && value.length >= MIN_VALUE_CHARS ? [{ name, value }] : []
    })
  })
}

function maskIn<M extends HttpMessage>(
  message: M,
  cookies: readonly Cookie[],
  onLeft: (header: string) => void,
): M {
  const changed: string[] = []
  const mask = (header: Header): Header => {
    const [headerName, original] = header
    if (COOKIE_HEADER.test(headerName)) return header
    let text = original
    for (const { name, value } of cookies) {
      if (!text.includes(value)) continue
      text = text.replaceAll(name + value, () => name + MASK)
      if (text.includes(value)) onLeft(headerName.toLowerCase())
    }
    if (text === original) return header
    changed.push(headerName.toLowerCase())
    return [headerName, text]
  }
  const [headers, trailers] = [message.headers.map(mask), message.trailers.map(mask)]
  if (changed.length === 0) return message
  return { ...message, headers, trailers, masked: [...new Set([...message.masked, ...changed])] }
}
