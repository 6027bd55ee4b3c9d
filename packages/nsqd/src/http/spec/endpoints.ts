// The table of nsqd's HTTP routes. Permissions, the parsing of parameters, the check for
// unsupported ones, the OpenAPI document and the reference page all come from it.

import type { Endpoint, Section } from './endpoint.ts'
import { forCluster } from './parameters.ts'
import { takesCluster } from './scopes.ts'
import { CHANNELS } from './sections/channels.ts'
import { DEAD_LETTERS } from './sections/dead-letters.ts'
import { DEBUGGING } from './sections/debugging.ts'
import { DISCOVERY } from './sections/discovery.ts'
import { MESSAGES } from './sections/messages.ts'
import { OPERATIONS } from './sections/operations.ts'
import { RECEIVING } from './sections/receiving.ts'
import { SCHEDULES } from './sections/schedules.ts'
import { TOPICS } from './sections/topics.ts'

type Sections = Readonly<Record<string, Section>>

const TABLE = {
  Messages: MESSAGES,
  Consuming: RECEIVING,
  Topics: TOPICS,
  Channels: CHANNELS,
  'Dead letters': DEAD_LETTERS,
  Schedules: SCHEDULES,
  Operations: OPERATIONS,
  Discovery: DISCOVERY,
  Debugging: DEBUGGING,
} satisfies Sections

export type Table = typeof TABLE

/** Routes by section of the reference page, then by method and path. */
export const SECTIONS: Sections = Object.fromEntries(
  Object.entries<Section>(TABLE).map(([title, section]) => [
    title,
    Object.fromEntries(
      Object.entries(section).map(([route, one]) => [
        route,
        takesCluster(route) ? withCluster(one) : one,
      ]),
    ),
  ]),
)

/** Adds the parameter and the errors that `http/cluster/` gives to a route. */
function withCluster(endpoint: Endpoint): Endpoint {
  const { optional, errors } = endpoint
  return {
    ...endpoint,
    optional: { ...optional, cluster: optional?.['cluster'] ?? forCluster },
    errors: { ...errors, 503: `${errors?.[503] ?? ''} INCOMPLETE`.trim() },
  }
}

export const ENDPOINTS: ReadonlyMap<string, Endpoint> = new Map(
  Object.values(SECTIONS).flatMap((section) => Object.entries(section)),
)

/** @throws if the route is missing from the table, which would leave it without a permission. */
export function endpointOf({
  method,
  path,
}: {
  readonly method: string
  readonly path: string
}): Endpoint {
  const endpoint = ENDPOINTS.get(`${method} ${path}`)
  if (endpoint === undefined)
    throw new Error(`${method} ${path} is missing from http/spec/sections`)
  return endpoint
}
