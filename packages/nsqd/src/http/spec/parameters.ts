// Query parameters that several routes share, and the limits of numeric ones.

import { ID_RANGES, POSITION_SYNTAX, WHERE } from '@tsq/broker'

import { CONFIG_KEYS } from '../config-routes.ts'
import { boolean, integer, type Schema, text } from './schemas.ts'

export interface Range {
  readonly default: number
  readonly maximum: number
}

export const LIST_LIMIT: Range = { default: 10, maximum: 100 }
export const SETTLE_LIMIT: Range = { default: 1_000, maximum: 100_000 }
export const BODY_BYTES: Range = { default: 4 * 1024, maximum: 1024 * 1024 }
export const PROFILE_SECONDS: Range = { default: 30, maximum: 300 }

const NAME = { pattern: '^[.a-zA-Z0-9_-]+(#ephemeral)?$', maxLength: 64 }

export const count = (description: string, range: Range): Schema => ({
  ...integer(description),
  minimum: 1,
  ...range,
})
export const topic = { ...text('Topic name.'), ...NAME, examples: ['orders'] }
export const channel = { ...text('Channel name.'), ...NAME, examples: ['billing'] }
export const position = {
  ...text(`Position: ${POSITION_SYNTAX}.`),
  minLength: 1,
  examples: ['beginning', '2h'],
}
export const ttl = text('Time to live, as a duration (`1d`) or in milliseconds.')
export const dryRun = { dry_run: boolean('Report the effect and change nothing.') }
export const requestId = {
  request_id: {
    ...text('Makes a change count once, if it is repeated or sent to several nodes.'),
    pattern: '^[a-zA-Z0-9_-]{1,64}$',
  },
}
export const inCluster = {
  cluster: boolean(
    'Record the change in the catalog, so that it reaches every replicated node. Implied for a partitioned topic, which refuses to discard with `false`.',
  ),
  ...requestId,
}
export const except = {
  ...text(
    "The `replayed` ranges from other nodes' responses, comma-separated. An adopted backlog omits them.",
  ),
  pattern: ID_RANGES.source,
}
export const listing = {
  limit: count('Maximum number of messages.', LIST_LIMIT),
  max_bytes: count('Bodies are truncated to this size.', BODY_BYTES),
}
export const deadFilter = {
  id: {
    ...text('Comma-separated ids of dead letters or of their original messages.'),
    minLength: 1,
  },
  where: { ...text(`A value in the body: \`${WHERE}\`.`), pattern: '^json:/.*=' },
  why: {
    ...text('How the last delivery failed.'),
    enum: ['requeued', 'rejected', 'timed out', 'connection lost'],
  },
}
export const option = { opt: { ...text('A key of the configuration file.'), enum: CONFIG_KEYS } }
export const schedule = { ...text('Schedule name.'), ...NAME, examples: ['nightly'] }
export const anyTopic = { topic: text('Topic name.') }
