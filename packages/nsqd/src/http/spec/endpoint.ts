// What the table in endpoints.ts declares about a route.

import type { RoutePermission } from '../../auth/grant.ts'
import type { SchemaName } from './bodies.ts'
import type { Declared } from './parameter.ts'

/** A JSON schema's name, or a media type. */
export type Content = SchemaName | `${string}/${string}`

export interface Endpoint extends Declared {
  readonly summary: string
  readonly notes?: string
  /** What `--http-auth` requires, for the topic or channel unless it is `operate`. Without it any valid secret will do. */
  readonly permission?: RoutePermission | 'none'
  /** With this parameter, the body has settings by channel, and the request also needs `declare`. */
  readonly declaresWith?: string
  /** Whether the handler checks the permission, because the body may name the channels. */
  readonly isCheckedByHandler?: true
  /** Whether a request by `publish_id` to a topic with `track_ids` needs only the permission to publish. */
  readonly isForPublishers?: true
  /** Whether a `Queue` needs it, so that `declare` with `subscribe_only` is enough for a topic with `track_ids`. */
  readonly isForQueues?: true
  /** Whether `subscribe_only` is enough for a declaration with `events=true` that states nothing. */
  readonly isForEvents?: true
  /** Whether it discards messages of a whole topic. nsqd logs a warning if only the permission `publish` allows that. */
  readonly discards?: true
  /** Whether every unlisted parameter is refused. NSQ ignores them all, so by default only those are that ask for an effect; see `hasMeaning`. */
  readonly refuses?: 'all'
  /** Whether an unlisted or repeated parameter is only logged, because programs for NSQ send it. */
  readonly tolerates?: (name: string, value: string) => boolean
  readonly body?: Content
  readonly isBodyOptional?: boolean
  /** The possible bodies of a 200 response; it is empty without any. */
  readonly returns?: readonly Content[]
  /** A body that the response has only with a parameter that NSQ lacks. */
  readonly returnsWith?: readonly [parameter: string, schema: SchemaName]
  /** Error codes by status, besides those common to all routes. */
  readonly errors?: Readonly<Record<number, string>>
  /** Whether errors are plain text instead of JSON. */
  readonly plain?: boolean
}

/** Routes by method and path. */
export type Section = Readonly<Record<string, Endpoint>>
