// Builds the two routes of a change: the one that makes it, and its preview.

import { HttpError, type HttpRequest, type Route } from '@tsq/daemon'

import { asHttpError } from '../actions/actions.ts'
import type { Plan } from '../actions/plan.ts'
import type { Role } from '../api.ts'
import type { WriteContext } from './context.ts'

export interface ChangeDeclaration extends Pick<
  Route,
  'method' | 'path' | 'maxBodyBytes' | 'bodyTooBig'
> {
  readonly role: Role
}

/** A preview has a path of its own, so that an older nsqadmin cannot take it for the change. */
export const PREVIEW_PREFIX = '/api/preview/'

/** @param plan checks the request, and changes nothing. */
export function changeRoutes(
  context: WriteContext,
  declaration: ChangeDeclaration,
  plan: (request: HttpRequest) => Plan | Promise<Plan>,
): Route[] {
  const { actions, gatekeeper } = context
  return withPreview(context, declaration, {
    preview: async (request) => (await plan(request)).preview(),
    apply: async (request) =>
      actions.run({ request, identity: gatekeeper.identify(request) }, await plan(request)),
  })
}

/** Both routes check the role, `--read-only` and the CSRF token. */
export function withPreview(
  context: WriteContext,
  { role, ...route }: ChangeDeclaration,
  handlers: Readonly<Record<'preview' | 'apply', (request: HttpRequest) => Promise<object>>>,
): Route[] {
  return [
    { ...route, guard: (request) => admit(context, request, role), handle: handlers.apply },
    {
      ...route,
      path: route.path.replace('/api/', PREVIEW_PREFIX),
      guard: (request) => void context.gatekeeper.mayChange(request, role),
      handle: (request) =>
        handlers.preview(request).catch((error: unknown) => {
          throw asHttpError(error)
        }),
    },
  ]
}

/** Audits the refusal of a user who has logged in. @throws {HttpError} as `Gatekeeper.mayChange` */
export function admit(
  { gatekeeper, actions }: WriteContext,
  request: HttpRequest,
  role: Role,
): void {
  try {
    gatekeeper.mayChange(request, role)
  } catch (error) {
    if (error instanceof HttpError && error.status === 403)
      actions.refused({ request, identity: gatekeeper.identify(request) }, error)
    throw error
  }
}
