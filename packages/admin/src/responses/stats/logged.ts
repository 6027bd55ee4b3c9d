// The recent warnings and errors of a daemon, in nsqd's `/stats` and nsqlookupd's `/warnings`.

import type { Json } from '../../shapes.ts'
import { boolean, integer, list, object, readAs, text, type TypeOf } from '../fields.ts'

/** More than a daemon keeps. */
const MAX_LINES = 1_000

const LINE = object(
  {
    level: text('The level of the line: `warn` or `error`.'),
    about: text('The subject of the line, such as `disk`. Empty if it has none.'),
    count: integer('How many similar lines were logged. An hour without any restarts the count.'),
    last_age_ms: integer('The time since the last one.'),
  },
  {
    text: text('The text of the last one. With `--http-auth`, it needs the permission `operate`.'),
    recurrence_ages_ms: list(
      integer(),
      'The time since each of the last five occasions on which it was logged, the latest first. Lines within a second are one occasion. Absent if there was only one.',
    ),
    lasting: boolean('True if its cause is known to last.'),
    before_restart: boolean('True if an earlier process has logged it.'),
  },
)

export const LOGGED = list(
  LINE,
  'The warnings and errors of the last hour, and those whose cause lasts, each with its `level`, `count` and `text`.',
  MAX_LINES,
)
export const WARNINGS = object({ logged: LOGGED })
const SAVED = object({ saved_at_ms: integer(), logged: LOGGED })

export type LoggedSnapshot = TypeOf<typeof LINE>

/** Reads the file in which nsqd keeps its lines across a restart. @throws {ShapeError} */
export function savedLinesIn(json: Json): TypeOf<typeof SAVED> {
  return readAs(SAVED, json)
}
