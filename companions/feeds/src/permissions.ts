// What a user token may do with a feed. Server tokens are limited only by their claims.

import { isObject } from '@tsq/protocol'

/** `strict` is `stream` without the indirect ways to a feed that a user may not read. */
export const PERMISSION_MODES = ['open', 'stream', 'strict'] as const
export type PermissionMode = (typeof PERMISSION_MODES)[number]

/** `owner` is the user in the feed's id, and `server` excludes all user tokens. */
const AUDIENCES = ['anyone', 'owner', 'server'] as const
type Audience = (typeof AUDIENCES)[number]

/** `target` is naming the feed in `to` or `target_feeds`, and `follow` is following it. */
const ACTIONS = ['read', 'add', 'remove', 'target', 'follow', 'list_follows'] as const
export type FeedAction = (typeof ACTIONS)[number]

export type Permissions = Readonly<Record<FeedAction, Audience>>

/** @throws {Error} for an invalid configuration */
export function parsePermissions(given: unknown): Partial<Permissions> {
  if (!isObject(given)) throw new Error('permissions must be a table')
  for (const [action, audience] of Object.entries(given)) {
    if (!ACTIONS.includes(action as FeedAction)) {
      throw new Error(`unknown permission ${action}; expected one of ${ACTIONS.join(', ')}`)
    }
    if (!AUDIENCES.includes(audience as Audience)) {
      throw new Error(`permissions.${action} must be one of ${AUDIENCES.join(', ')}`)
    }
  }
  return given
}

/** The defaults of a mode, with a group's own settings. Stream's rules depend on the group's name. */
export function permissionsOf(
  mode: PermissionMode,
  slug: string,
  isNotification: boolean,
  own: Partial<Permissions>,
): Permissions {
  const isOpen = mode === 'open'
  const read = own.read ?? (isOpen || slug === 'user' ? 'anyone' : 'owner')
  return {
    read,
    add: 'owner',
    remove: 'owner',
    // Stream opens only the group of this name. The laxer modes open every group of that type.
    target: slug === 'notification' || (isNotification && mode !== 'strict') ? 'anyone' : 'owner',
    // A follower sees what is added or sent to the feed. Stream nevertheless lets anyone follow a timeline.
    follow: mode !== 'strict' && slug === 'timeline' && own.read === undefined ? 'anyone' : read,
    list_follows: isOpen ? 'anyone' : 'owner',
    ...own,
  }
}
