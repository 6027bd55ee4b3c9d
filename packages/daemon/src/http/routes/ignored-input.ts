// Logs the parts of requests that have no effect. NSQ's routes accept anything, so refusing them would break programs.

import { suggestion } from '@tsq/protocol'

import type { Logger } from '../../log/logger.ts'
import { RecurringWarnings } from '../../log/recurring-warnings.ts'
import { bodyText } from '../body-text.ts'
import type { HttpRequest } from '../request.ts'
import type { Route } from './routes.ts'

/** What a route reads. */
export interface RouteInput {
  readonly query?: readonly string[]
  /** For parameters whose other values are silently taken for the default. */
  readonly values?: Readonly<Record<string, readonly string[]>>
  /** The fields of a JSON body, or `any` if the route checks the body itself. */
  readonly body?: readonly string[] | 'any'
}

const MAX_FIELDS_CHECKED = 100
const MAX_NAME_SHOWN = 64
/** `_` is the usual cache buster, and NSQ's tools add `format=json` to every query. */
const ALWAYS_ACCEPTED = new Set(['_', 'format'])

export class IgnoredInput {
  readonly #warnings: RecurringWarnings

  constructor(logger: Logger) {
    this.#warnings = new RecurringWarnings(logger)
  }

  /** The route, with a warning for each kind of ignored input. */
  watch(route: Route, input: RouteInput): Route {
    const warn = (text: string): void =>
      this.#warnings.warn(`HTTP: ${route.method} ${route.path}: ${text}`)
    return {
      ...route,
      handle: (request) => {
        if (!this.#warnings.isFull()) {
          try {
            checkQuery(request, input, warn)
            checkBody(request, input, warn)
          } catch {
            // A malformed query or body is for the route to refuse.
          }
        }
        return route.handle(request)
      },
    }
  }
}

function checkQuery(
  { query }: HttpRequest,
  { query: known = [], values }: RouteInput,
  warn: (text: string) => void,
): void {
  for (const name of query.names()) {
    const allowed = known.includes(name) ? values?.[name] : undefined
    if (!known.includes(name) && !ALWAYS_ACCEPTED.has(name)) warn(unknown('parameter', name, known))
    else if (allowed?.includes(query.get(name)!) === false)
      warn(`the value of ${name} is not understood; use ${allowed.join(' or ')}`)
  }
  if (query.conflicting !== undefined)
    warn(`parameter ${shown(query.conflicting)} is repeated, and only its first value is used`)
}

function checkBody(
  { body }: HttpRequest,
  { body: known }: RouteInput,
  warn: (text: string) => void,
): void {
  if (known === 'any' || body.length === 0) return
  if (known === undefined) {
    if (body.toString('latin1').trim() !== '{}') warn('the body is ignored')
    return
  }
  const json: unknown = JSON.parse(bodyText(body))
  if (typeof json !== 'object' || json === null || Array.isArray(json)) return
  for (const name of Object.keys(json).slice(0, MAX_FIELDS_CHECKED)) {
    if (!known.includes(name)) warn(unknown('field', name, known))
  }
}

function unknown(kind: string, name: string, known: readonly string[]): string {
  return `${kind} ${shown(name)} is ignored${suggestion(name.slice(0, MAX_NAME_SHOWN), known)}`
}

function shown(name: string): string {
  return JSON.stringify(name.slice(0, MAX_NAME_SHOWN))
}
