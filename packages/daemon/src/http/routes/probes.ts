import { HttpError } from '../http-error.ts'
import type { Route } from './routes.ts'

/**
 * `/live` (on failure, restart the daemon) and `/ready` (on failure, route clients elsewhere).
 *
 * @param whyNotReady returns undefined while the daemon is ready. The reason is served without authentication.
 */
export function probeRoutes(whyNotReady: () => string | undefined = () => undefined): Route[] {
  const probe = { method: 'GET', plain: true, quiet: true, isProbe: true } as const
  const ready = (): string => {
    const reason = whyNotReady()
    if (reason !== undefined) throw HttpError.withoutCode(503, `NOK - ${reason}`)
    return 'OK'
  }
  return [
    { ...probe, path: '/live', handle: () => 'OK' },
    { ...probe, path: '/ready', handle: ready },
  ]
}
