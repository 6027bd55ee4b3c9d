import { HttpError } from '../http-error.ts'
import type { HttpRequest } from '../request.ts'

/**
 * Returns the error for a request that a page on another site may have sent from a user's browser.
 *
 * Browsers send `Sec-Fetch-Site` only over HTTPS and to localhost. Otherwise `Origin` is compared with the request's
 * host. Other programs send neither, and a page cannot make a browser omit both from a POST, PUT or DELETE.
 */
export function crossSiteError({ headers }: HttpRequest): HttpError | undefined {
  const site = headers['sec-fetch-site']
  if (site === 'same-origin' || site === 'none') return undefined
  if (site !== undefined)
    return refusal('the browser reports that a page of another origin sent this request')
  const { origin } = headers
  if (origin === undefined) return undefined
  if (!URL.canParse(origin)) return refusal('the Origin header names no site')
  const forwarded = headers['x-forwarded-host']
  // Each proxy in a chain appends to the list, so the first entry is the browser's.
  const host = String(forwarded ?? headers.host ?? '')
    .split(',')[0]!
    .trim()
  const page = new URL(origin)
  // As a URL, so that letter case and an explicit default port make no difference.
  const target = `${page.protocol}//${host}`
  if (URL.parse(target)?.host === page.host) return undefined
  const name = forwarded === undefined ? 'Host' : 'X-Forwarded-Host'
  return refusal(
    `the page is at ${page.host}, but the ${name} header is ${host}. ` +
      `A reverse proxy must pass on the browser's host and port (nginx: proxy_set_header ${name} $http_host)`,
  )
}

function refusal(detail: string): HttpError {
  return new HttpError(403, 'CROSS_SITE_REQUEST', {}, detail)
}
