import { type Logger, RecurringWarnings, type Route } from '@tsq/daemon'
import { zoneWarning } from '@tsq/protocol/values'

import { endpointOf } from '../spec/endpoints.ts'

/** Logs a time without a zone. nsqd reads it in its own, which may not be the sender's. */
export function warnOfLocalTimes(route: Route, logger: Logger): Route {
  const { required, optional } = endpointOf(route)
  const times = Object.entries({ ...required, ...optional }).filter(
    ([, { kind }]) => kind === 'time',
  )
  if (times.length === 0) return route
  const warnings = new RecurringWarnings(logger)
  return {
    ...route,
    handle: async (request) => {
      const response = await route.handle(request)
      for (const [name] of times) {
        const warning = zoneWarning(request.query.get(name) ?? '')
        if (warning !== undefined)
          warnings.warn(
            `HTTP: ${route.method} ${route.path}: parameter "${name}": ${warning}`,
            name,
          )
      }
      return response
    },
  }
}
