// Lets pages on the origins of --cors-origin call the API. No cookies are involved: every request carries its token.

import { HttpReply, type HttpRequest } from '@tsq/daemon'

const PREFLIGHT = new HttpReply({
  headers: {
    'Access-Control-Allow-Methods': 'GET, POST, PUT, DELETE',
    'Access-Control-Allow-Headers':
      'Authorization, Content-Type, Stream-Auth-Type, X-Stream-Client',
    'Access-Control-Max-Age': '7200',
  },
})

/** Returns what is wrong with a value of --cors-origin. */
export function originProblem(text: string): string | undefined {
  if (text === '*' || originOf(text) !== undefined) return undefined
  return `must be * or an origin without a path, such as https://app.example.com, not ${text}`
}

/** As browsers write it: in lower case, without a default port or a final slash. */
function originOf(text: string): string | undefined {
  if (!/^[a-z][a-z\d+.-]*:\/\/[^/?#@*\s]+\/?$/i.test(text) || !URL.canParse(text)) return undefined
  const { protocol, host } = new URL(text)
  return `${protocol}//${host}`
}

export class Cors {
  readonly #origins: ReadonlySet<string>

  constructor(origins: readonly string[]) {
    this.#origins = new Set(origins.map((text) => originOf(text) ?? text))
  }

  allows(origin: string | undefined): origin is string {
    return origin !== undefined && (this.#origins.has('*') || this.#origins.has(origin))
  }

  /** Responds to a preflight request, which has no token. */
  preflight({ method, headers }: HttpRequest): HttpReply | undefined {
    return method === 'OPTIONS' && this.allows(headers.origin) ? PREFLIGHT : undefined
  }

  withHeaders({ headers: { origin } }: HttpRequest, reply: HttpReply): HttpReply {
    if (this.#origins.size === 0) return reply
    const allowed = this.allows(origin) && { 'Access-Control-Allow-Origin': origin }
    return reply.with({ Vary: 'Origin', ...allowed })
  }
}
