// Recognises a login that failed without a 401. With the supplied password, it would succeed on the target.

import { tagsIn } from '../../fields/html-tags.ts'
import { decodedBody } from '../../http/content.ts'
import { type Exchange, headerOf, type HttpResponse, pathOf } from '../../http/exchange.ts'

const LOGIN =
  /(?:log[-_]?(?:in|on)|sign[-_]?in|\/sessions?|\/(?:access-)?token|\/auth(?:enticate)?)(?:\.\w+)?\/?$/i

/** A 403 does not count, since an account that is locked gets it with the right password. */
export function isFailedLogin({ request, response }: Exchange): boolean {
  if (response === undefined || request.method !== 'POST') return false
  const path = pathOf(request)
  if (!isLoginPath(path)) return false
  return response.status === 400 || response.status === 422 || showsFormAgain(response, path)
}

export function isLoginPath(path: string): boolean {
  return LOGIN.test(path)
}

/** For any form that has a password, such as a sign-up. */
export function isRejectedForm({ request, response }: Exchange): boolean {
  if (response === undefined) return false
  return response.status >= 400 || showsFormAgain(response, pathOf(request))
}

function showsFormAgain(response: HttpResponse, path: string): boolean {
  const { status, headers } = response
  if (status === 302 || status === 303) return leadsBack(headerOf(headers, 'location') ?? '', path)
  if (status !== 200 || !/html/i.test(headerOf(headers, 'content-type') ?? '')) return false
  return asksForPassword(decodedBody(response)?.toString('latin1') ?? '')
}

/** Any other query may name the next step of a login that has succeeded. */
function leadsBack(location: string, path: string): boolean {
  const [, to, query = ''] = /^(?:\w+:\/\/[^/]*)?([^?#]*)(?:\?([^#]*))?/.exec(location)!
  return to === path && (query === '' || /error|fail/i.test(query))
}

function asksForPassword(page: string): boolean {
  for (const { name, attributes, isInert } of tagsIn(page))
    if (name === 'input' && !isInert && attributes.get('type')?.value.toLowerCase() === 'password')
      return true
  return false
}
