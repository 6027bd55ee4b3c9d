// Chooses the request that follows a redirect.
//
// After a POST, 301 and 302 have two meanings: the endpoint has moved and has not seen the body, or it has done the work and
// points to a result page. Go always continues with a GET, which loses the message in the first case. Here the body goes to
// the new address, unless that would repeat the work; if that address rejects POST, it gets a GET, as in Go.

const MAX_REDIRECTS = 10
const REDIRECTS: ReadonlySet<number> = new Set([301, 302, 303, 307, 308])
/** How servers reject a POST to a page: by a CSRF check, for lack of a route, or by its method. */
const POST_REJECTED: ReadonlySet<number> = new Set([403, 404, 405, 501])
/** Headers that are not passed on to another host. */
export const SECRETS: ReadonlySet<string> = new Set(['authorization', 'cookie', 'www-authenticate'])

export interface Request {
  readonly method: 'GET' | 'POST'
  readonly url: URL
  /** The path in the request line, if it differs from the URL's. */
  readonly path?: string
  readonly headers: Readonly<Record<string, string>>
  readonly body?: Uint8Array
}

/** The status, and the address of a redirect. */
export interface ResponseHead {
  readonly status: number
  readonly location: string | undefined
}

/** The redirects of one message. */
export class Redirects {
  /** Each address so far, without its query. */
  readonly #visited: string[] = []
  /** Whether the last request was a POST to what may be a result page. */
  #mayBePage = false

  /** Returns undefined if the response is final. @throws {Error} after too many redirects */
  follow(request: Request, { status, location }: ResponseHead): Request | undefined {
    const mayBePage = this.#mayBePage
    this.#mayBePage = false
    if (mayBePage && POST_REJECTED.has(status)) return withoutBody(request)
    if (!REDIRECTS.has(status) || location === undefined) return undefined
    if (this.#visited.push(withoutQuery(request.url)) > MAX_REDIRECTS) {
      throw new Error(`stopped after ${MAX_REDIRECTS} redirects`)
    }
    const next = movedTo(request, new URL(location, request.url))
    if (next.method === 'GET') return next
    if (status === 307 || status === 308) {
      this.#mayBePage = mayBePage
      return next
    }
    if (status === 303 || this.#visited.includes(withoutQuery(next.url))) return withoutBody(next)
    // Another scheme, host or final slash is still the endpoint, so its rejection must fail the message.
    this.#mayBePage = mayBePage || trimmedPath(next.url) !== trimmedPath(request.url)
    return next
  }
}

function movedTo({ method, url: from, headers, body }: Request, url: URL): Request {
  const kept = Object.entries(headers).filter(
    ([name]) => url.origin === from.origin || !SECRETS.has(name.toLowerCase()),
  )
  return { method, url, headers: Object.fromEntries(kept), ...(body && { body }) }
}

function withoutBody({ url, headers }: Request): Request {
  const kept = Object.entries(headers).filter(
    ([name]) => !/^content-(?:type|encoding|length)$/i.test(name),
  )
  return { method: 'GET', url, headers: Object.fromEntries(kept) }
}

function withoutQuery({ origin, pathname }: URL): string {
  return origin + pathname
}

function trimmedPath({ pathname }: URL): string {
  return pathname.replace(/\/$/, '')
}
