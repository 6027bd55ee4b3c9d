// A handler does not read every parameter of every request: a dry run, for one, reaches no catalog. So each given value is
// checked before the handler runs.

import type { Route } from '@tsq/daemon'

import { endpointOf } from './endpoints.ts'
import { invalidArg } from './parameter.ts'

/** They read all their parameters, and are spared the cost. */
const PUBLISHES = new Set(['/pub', '/mpub', '/pub/batch'])
/** Their handlers read the required parameters, in the order of NSQ's checks. */
const NSQ_PATHS =
  /^\/(?:ping|info|stats|config\/.*|debug\/.*|(?:topic|channel)\/(?:create|delete|empty|pause|unpause))$/

export function checkGivenValues(route: Route): Route {
  const { required, optional } = endpointOf(route)
  if (PUBLISHES.has(route.path) || optional === undefined) return route
  const isOfNsq = NSQ_PATHS.test(route.path)
  const parameters = Object.entries(isOfNsq ? optional : { ...required, ...optional })
  return {
    ...route,
    handle: (request) => {
      for (const [name, { parse, onlyWith }] of parameters) {
        const given = request.query.get(name)
        if (given === undefined) continue
        parse(given, name, request)
        if (onlyWith !== undefined && !request.query.has(onlyWith))
          throw invalidArg(name, `omitted without ${onlyWith}`)
      }
      return route.handle(request)
    },
  }
}
