import { HttpError } from './http-error.ts'
import type { Route } from './routes.ts'

/**
 * `/live`, whose failure calls for a restart, and `/ready`, whose failure calls for sending clients elsewhere.
 *
 * @param whyNotReady returns undefined while the daemon is ready. Anybody can read the reason.
 */
export function probeRoutes(whyNotReady: () => string | undefined = () => undefined): Route[] {
  const probe = { method: 'GET', plain: true, quiet: true, isProbe: true } as const
  const ready = (): string => {
    const reason = whyNotReady()
    if (reason !== undefined) throw new HttpError(503, `NOK - ${reason}`)
    return 'OK'
  }
  return [
    { ...probe, path: '/live', handle: () => 'OK' },
    { ...probe, path: '/ready', handle: ready },
  ]
}
