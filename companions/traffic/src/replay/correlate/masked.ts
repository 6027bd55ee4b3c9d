// Masked headers as fields. A masked `Cookie` is only `***`, but its fingerprints name the cookies that it had.

import { fieldsOf } from '../../fields/editor.ts'
import { type Field, pathOfName } from '../../fields/field.ts'
import { MASK } from '../../fields/redaction.ts'
import type { Header, HttpMessage, HttpResponse } from '../../http/exchange.ts'

/** `***` becomes `sid=***; theme=***` or `Bearer ***`. */
export function withMaskedFields<M extends HttpMessage>(message: M): M {
  const places = (message.fingerprints ?? []).map(([place]) => place)
  if (places.length === 0) return message
  const cookies = places.flatMap((place) => /^cookie (.*?)(?:#\d+)?$/.exec(place)?.[1] ?? [])
  const headers = message.headers.flatMap(([name, value]): Header[] => {
    const lower = name.toLowerCase()
    if (value !== MASK) return [[name, value]]
    if (lower === 'cookie' || lower === 'set-cookie') {
      const pairs = cookies.splice(0).map((cookie) => `${cookie}=${MASK}`)
      if (lower === 'set-cookie') return pairs.map((pair) => [name, pair])
      return [[name, pairs.join('; ') || MASK]]
    }
    const scheme = places.find((place) => place.startsWith(`header ${lower} `))?.split(' ')[2]
    return [[name, scheme === undefined ? MASK : `${scheme} ${MASK}`]]
  })
  return { ...message, headers }
}

/** Drops the cookies that are still masked, and masks whole a header that has nothing left. */
export function withoutMaskedFields<M extends HttpMessage>(message: M): M {
  const headers = message.headers.map(([name, value]): Header => {
    const lower = name.toLowerCase()
    if (!message.masked.includes(lower)) return [name, value]
    if (lower !== 'cookie') return [name, value.endsWith(` ${MASK}`) ? MASK : value]
    const known = value.split('; ').filter((pair) => !pair.endsWith(MASK))
    return [name, known.join('; ') || MASK]
  })
  return { ...message, headers }
}

/** Includes the hidden fields of a page that is masked entirely. */
export function recordedFieldsOf(response: HttpResponse): Field[] {
  const fields = fieldsOf(withMaskedFields(response))
  if (response.body.length !== MASK.length) return fields
  for (const [place] of response.fingerprints ?? []) {
    const name = /^hidden (.*?)(?:#\d+)?$/.exec(place)?.[1]
    if (name !== undefined)
      fields.push({ kind: 'hidden', place, name, path: pathOfName(name), value: MASK })
  }
  return fields
}
