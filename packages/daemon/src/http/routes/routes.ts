import type { HttpErrorCode } from '../error-codes.ts'
import type { HttpRequest, PathParams } from '../request.ts'
import type { HandlerResult } from '../reply.ts'

export type HttpMethod = 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE'

/** One endpoint. */
export interface Route {
  readonly method: HttpMethod
  /**
   * Such as `/ping` or `/config/:opt`. A part with a colon is passed on in `request.params`. A last part `*`
   * matches the rest of the path and is passed on under that name.
   */
  readonly path: string
  /** Maximum body size. GET bodies are never read. */
  readonly maxBodyBytes?: number
  /** The response to a larger body; 413 `BODY_TOO_BIG` by default. */
  readonly bodyTooBig?: { readonly status: number; readonly message: HttpErrorCode }
  /** Keeps its requests out of the log. */
  readonly quiet?: boolean
  /** Bypasses the server's gate: an orchestrator's probe has no client certificate. */
  readonly isProbe?: boolean
  /** Omits NSQ's response header, and sends errors as bare text. */
  readonly plain?: boolean
  /** Counts its requests in the server's `fastPathCounts`. */
  readonly isCounted?: boolean
  /** Runs before the body is read. Refuses the request by throwing or rejecting with an HttpError. */
  readonly guard?: (request: HttpRequest) => void | Promise<void>
  /** Told when the guard, the body limit or the handler has refused a request. It must not throw. */
  readonly onError?: (
    request: HttpRequest,
    status: number,
    message: string,
    detail?: string,
  ) => void
  readonly handle: (request: HttpRequest) => HandlerResult | Promise<HandlerResult>
}

/** The route for a request, and the values of the named parts of its path. */
export interface FoundRoute {
  readonly route: Route
  readonly params: PathParams
}

export class RouteTable {
  readonly #routes: readonly Route[]
  /** Routes without named parts, by method and path; they come before the others. */
  readonly #plain = new Map<string, FoundRoute>()

  constructor(routes: readonly Route[]) {
    this.#routes = routes
    for (const route of routes) {
      if (!/[:*]/.test(route.path)) {
        this.#plain.set(`${route.method} ${route.path}`, { route, params: {} })
      }
    }
  }

  /** Undefined where no route matches, or the path doesn't decode. */
  find(method: string, url: string): FoundRoute | undefined {
    const path = pathOf(url)
    const plain = this.#plain.get(`${method} ${path}`)
    if (plain !== undefined) return plain
    const parts = decodedParts(path)
    if (parts === undefined) return undefined
    const route = this.#routes.find(
      (known) => known.method === method && partsMatch(known.path.split('/'), parts, sameText),
    )
    return route === undefined ? undefined : { route, params: paramsOf(route, parts) }
  }

  /** The methods that a path accepts, with OPTIONS, sorted; undefined for an unknown path. */
  allowed(path: string): string | undefined {
    const known = this.#routes.filter((route) => matches(route.path, path, sameText))
    if (known.length === 0) return undefined
    return [...new Set(['OPTIONS', ...known.map((route) => route.method)])].toSorted().join(', ')
  }

  /** The right path for one with a stray slash, dots or other letter case, if the method has a route there. */
  canonical(method: string, path: string): string | undefined {
    const clean = cleanPath(path)
    const route = this.#routes.find(
      (known) => known.method === method && matches(cleanPath(known.path), clean, sameLetters),
    )
    if (route === undefined) return undefined
    const given = clean.split('/')
    const real = route.path
      .split('/')
      .flatMap((part, i) =>
        part === '*' ? given.slice(i) : isNamed(part) ? (given[i] ?? '') : part,
      )
      .join('/')
    return real === path ? undefined : real
  }
}

function matches(
  pattern: string,
  path: string,
  same: (left: string, right: string) => boolean,
): boolean {
  return partsMatch(pattern.split('/'), path.split('/'), same)
}

function partsMatch(
  parts: readonly string[],
  given: readonly string[],
  same: (left: string, right: string) => boolean,
): boolean {
  const takesRest = parts.at(-1) === '*'
  if (takesRest ? given.length < parts.length : given.length !== parts.length) return false
  return parts.every((part, i) =>
    isNamed(part) || part === '*' ? given[i] !== '' : same(part, given[i] ?? ''),
  )
}

/** The path of a request's target, undecoded. Clients that use a proxy send the whole URL. */
export function pathOf(url: string): string {
  const end = url.search(/[?#]/)
  const path = end === -1 ? url : url.slice(0, end)
  const absolute = /^https?:\/\/[^/]*(.*)$/i.exec(path)
  return absolute === null ? path : absolute[1] || '/'
}

// Split before decoding: an escaped slash is part of a name.
function decodedParts(path: string): string[] | undefined {
  try {
    return path.split('/').map(decodeURIComponent)
  } catch {
    return undefined
  }
}

function paramsOf(route: Route, given: readonly string[]): PathParams {
  const named = route.path.split('/').flatMap((part, i) => {
    if (part === '*') return [['*', given.slice(i).join('/')]]
    return isNamed(part) ? [[part.slice(1), given[i]]] : []
  })
  return Object.fromEntries(named) as PathParams
}

function isNamed(part: string): boolean {
  return part.startsWith(':')
}

function sameText(left: string, right: string): boolean {
  return left === right
}

function sameLetters(left: string, right: string): boolean {
  return left.toLowerCase() === right.toLowerCase()
}

// Drops empty and `.` parts, resolves `..`, and removes the slash at the end.
function cleanPath(path: string): string {
  const kept: string[] = []
  for (const part of path.split('/')) {
    if (part === '..') kept.pop()
    else if (part !== '' && part !== '.') kept.push(part)
  }
  return `/${kept.join('/')}`
}
