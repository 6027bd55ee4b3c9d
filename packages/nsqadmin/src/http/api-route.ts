// Builds API routes that check the caller's role first.

import type { HttpRequest, Route } from '@tsq/daemon'

import { asHttpError } from '../actions/actions.ts'
import type { Role } from '../api.ts'
import type { Gatekeeper } from '../auth/gatekeeper.ts'

/** A GET route. Upstream failures become HTTP errors. */
export function readRoute(
  gatekeeper: Gatekeeper,
  path: string,
  role: Role,
  read: (request: HttpRequest) => Promise<object> | object,
): Route {
  return {
    method: 'GET',
    path,
    guard: (request) => void gatekeeper.mayRead(request, role),
    handle: async (request) => {
      try {
        return await read(request)
      } catch (error) {
        throw asHttpError(error)
      }
    },
  }
}
