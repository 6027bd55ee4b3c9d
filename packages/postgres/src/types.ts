// pg's parsers of column values are global. An application that runs a relay in its own process may have replaced them,
// which would change the messages.

import type * as Postgres from 'pg'

/** By the type's oid. Any other type stays text, including `bigint`. */
const PARSERS = new Map<number, (text: string) => unknown>([
  [16, (text) => text === 't'],
  [17, (text) => Buffer.from(text.slice('\\x'.length), 'hex')],
  [23, Number],
  [26, Number],
  [114, JSON.parse],
  [701, Number],
])

/** What the parsers expect of the server. */
export const OUTPUT_SETTINGS = { bytea_output: 'hex' }

/** For `boolean`, `bytea`, `integer`, `oid`, `json` and `float8`. */
export const TYPES: Postgres.CustomTypesConfig = {
  getTypeParser: (oid: number) => PARSERS.get(oid) ?? String,
}
