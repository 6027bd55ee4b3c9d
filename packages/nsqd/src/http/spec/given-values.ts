// A handler does not read every parameter of every request: a dry run, for one, reaches no catalog. So tsq's own routes check
// each given value before the handler runs. NSQ's routes accept what NSQ accepts, and log a parameter that had no effect.

import { type HttpRequest, type Logger, RecurringWarnings, type Route } from '@tsq/daemon'

import { endpointOf } from './endpoints.ts'
import type { Parameter } from './parameter.ts'

/** They read all their parameters, and are spared the cost. */
const PUBLISHES = new Set(['/pub', '/mpub', '/pub/batch'])
const NSQ_PATHS =
  /^\/(?:ping|info|stats|config\/.*|debug\/.*|(?:topic|channel)\/(?:create|delete|empty|pause|unpause))$/

export function checkGivenValues(route: Route, logger: Logger): Route {
  if (PUBLISHES.has(route.path) || endpointOf(route).optional === undefined) return route
  return NSQ_PATHS.test(route.path) ? warnOfUnused(route, logger) : refuseInvalid(route)
}

function refuseInvalid(route: Route): Route {
  const { required, optional } = endpointOf(route)
  const parameters = Object.entries({ ...required, ...optional })
  return {
    ...route,
    handle: (request) => {
      for (const [name, { parse }] of parameters) {
        const given = request.query.get(name)
        if (given !== undefined) parse(given, name, request)
      }
      return route.handle(request)
    },
  }
}

function warnOfUnused(route: Route, logger: Logger): Route {
  const parameters = Object.entries(endpointOf(route).optional!)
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
