// The requests by which the partitions of an ordered topic agree on a publish id. They need the
// feature `id_locks`. Ids and tokens have one character for each byte.

import type { IdState } from '@tsq/broker'

import * as json from '../../json-codec.ts'
import { TARGET, type Target } from '../peers/messages.ts'

export interface WantedId {
  readonly id: string
  readonly token: string | undefined
  /** The shard of the message's key. */
  readonly shard: number
  readonly replaces: boolean
}

/** Locks ids on a node, and looks them up in the shards that it leads. */
export interface LockRequest {
  /** Unique in the cluster. A later request with the same name takes the place of this one. */
  readonly name: string
  /** The id of the sending process. */
  readonly node: string
  /** The Unix ms of the first attempt, plus a random fraction. The lower one wins a conflict. */
  readonly rank: number
  readonly target: Target
  readonly shards: readonly number[]
  readonly ids: readonly WantedId[]
}

export const LOCK_REQUEST = json.object<LockRequest>({
  name: ['name', json.string],
  node: ['node', json.string],
  rank: ['rank', json.number],
  target: ['target', TARGET],
  shards: ['shards', json.array(json.number)],
  ids: [
    'ids',
    json.array(
      json.object<WantedId>({
        id: ['id', json.string],
        token: ['token', json.optional(json.string)],
        shard: ['shard', json.number],
        replaces: ['replaces', json.boolean],
      }),
    ),
  ],
})

export interface FoundId extends IdState {
  /** The position among the request's ids. */
  readonly index: number
  readonly shard: number
}

export interface LockResponse {
  /** The request's ids are locked up to this index, at which there is a conflict or the end. */
  readonly locked: number
  /** Whether the sender has lost a conflict for its first id, and must unlock before it asks again. */
  readonly mustYield: boolean
  readonly found: readonly FoundId[]
  /** The shards that gave no answer, each with the reason. */
  readonly missing: readonly (readonly [shard: number, reason: string])[]
}

export const LOCK_RESPONSE = json.object<LockResponse>({
  locked: ['locked', json.number],
  mustYield: ['mustYield', json.boolean],
  found: [
    'found',
    json.array(
      json.object<FoundId>({
        index: ['index', json.number],
        shard: ['shard', json.number],
        holder: ['holder', json.optional(json.string)],
        isPending: ['isPending', json.boolean],
        isRunning: ['isRunning', json.boolean],
        hasReplacedRun: ['hasReplacedRun', json.boolean],
        applied: ['applied', json.optional(json.array(json.string))],
      }),
    ),
  ],
  missing: ['missing', json.array(json.pair(json.number, json.string))],
})

export interface UnlockRequest {
  readonly name: string
}

export const UNLOCK_REQUEST = json.object<UnlockRequest>({
  name: ['name', json.string],
})

/** Takes an id from a message whose successor is stored in another shard. It can be repeated. */
export interface RemoveRequest {
  readonly target: Target
  readonly id: string
  /** Nothing happens unless this message still has the id. */
  readonly holder: string
  /** The message to append, in base64. */
  readonly cancellation: string
}

export const REMOVE_REQUEST = json.object<RemoveRequest>({
  target: ['target', TARGET],
  id: ['id', json.string],
  holder: ['holder', json.string],
  cancellation: ['cancellation', json.string],
})
