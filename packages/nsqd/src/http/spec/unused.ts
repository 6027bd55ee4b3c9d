// A handler does not read every parameter of every request: a dry run, for one, reaches no catalog. Earlier releases accepted
// any value there, so a request that succeeds with an invalid one is logged instead of refused.

import { type HttpRequest, type Logger, RecurringWarnings, type Route } from '@tsq/daemon'

import { endpointOf } from './endpoints.ts'
import type { Parameter } from './parameter.ts'

const PUBLISHES = new Set(['/pub', '/mpub'])

/** Logs each such parameter. Publishes read all of theirs, and are spared the cost. */
export function warnOfUnused(route: Route, logger: Logger): Route {
  const parameters = Object.entries(endpointOf(route).optional ?? {})
  if (PUBLISHES.has(route.path) || parameters.length === 0) return route
  const warnings = new RecurringWarnings(logger)

  function check(request: HttpRequest): void {
    for (const [name, parameter] of parameters) {
      const reason = whyUnused(request, name, parameter)
      if (reason === undefined) continue
      const text = `${route.method} ${route.path}: parameter "${name}" is ignored ${reason}`
      warnings.warn(`HTTP: ${text}`)
    }
  }

  return {
    ...route,
    handle: (request) => {
      const response = route.handle(request)
      // A failure is reported through `response`.
      Promise.resolve(response).then(
        () => check(request),
        () => {},
      )
      return response
    },
  }
}

function whyUnused(
  request: HttpRequest,
  name: string,
  { parse, onlyWith }: Parameter,
): string | undefined {
  try {
    const given = request.query.get(name)
    if (given === undefined) return undefined
    if (onlyWith !== undefined && !request.query.has(onlyWith)) return `without ${onlyWith}`
    parse(given, name, request)
    return undefined
  } catch {
    return 'here, and its value is invalid'
  }
}
