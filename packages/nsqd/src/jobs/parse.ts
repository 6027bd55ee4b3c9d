// Checks the fields of a call. A field that nsqd would ignore is refused, since `dryrun` would otherwise cancel a job.

import { expectedWhere, parseWhere } from '@tsq/broker'
import {
  ALLOW_FAILED_CHILDREN_HEADER,
  isObject,
  isValidName,
  type JobCall,
  type JobWatch,
  MAX_CALL_TIMEOUT_MS,
  MAX_SCHEDULE_ID_BYTES,
  MAX_CHILDREN,
  MAX_WATCH_WAIT_MS,
  MAX_WATCHES_PER_REQUEST,
  type WatchRequest,
} from '@tsq/protocol'

import { MESSAGE_STATES } from './operations/pages.ts'

const MAX_TOKEN_LENGTH = 64
const MAX_PAGE_JOBS = 1_000
const MAX_NAME_SHOWN = 64

/** Returns what the value must be, unless it is valid. */
type Check = (value: unknown) => string | undefined

interface Shape {
  readonly fields: ReadonlyMap<string, Check>
  readonly required: readonly string[]
  /** Exactly one of these is required. */
  readonly either: readonly string[] | undefined
}

export function isMessageId(id: string): boolean {
  return id.length === 16 && /^[0-9a-f]+$/.test(id)
}

function string(expected: string, isValid: (text: string) => boolean): Check {
  return (value) => (typeof value === 'string' && isValid(value) ? undefined : expected)
}

function integer(min: number, max = Number.MAX_SAFE_INTEGER): Check {
  const range = max === Number.MAX_SAFE_INTEGER ? `of at least ${min}` : `from ${min} to ${max}`
  return (value) =>
    Number.isInteger(value) && (value as number) >= min && (value as number) <= max
      ? undefined
      : `an integer ${range}`
}

const boolean: Check = (value) => (typeof value === 'boolean' ? undefined : 'true or false')
const anyText = string('a string', () => true)
const someText = string('a string that is not empty', (text) => text !== '')
const name = string('a valid name', isValidName)
const messageId = string('16 hexadecimal digits', isMessageId)
// A lone surrogate would not survive the log's UTF-8.
const scheduleId = string(
  `well-formed text of 1 to ${MAX_SCHEDULE_ID_BYTES} bytes`,
  (text) =>
    text !== '' && Buffer.byteLength(text) <= MAX_SCHEDULE_ID_BYTES && !/\p{Surrogate}/u.test(text),
)
const object: Check = (value) => (isObject(value) ? undefined : 'an object')
const where: Check = (value) => {
  if (typeof value !== 'string') return 'a string'
  return parseWhere(value) === undefined ? expectedWhere(value) : undefined
}

const COMMON = {
  op: anyText,
  topic: name,
  channel: name,
  // A longer time is valid, and is cut to the limit.
  timeout_ms: integer(0),
  each_node: boolean,
}
const CONTENT = { max_bytes: integer(1), headers: boolean }
const BY_ID = { ...CONTENT, id: someText, publish_id: someText, message_id: messageId }
const TOKEN = {
  token: string(
    `a string of 1 to ${MAX_TOKEN_LENGTH} characters`,
    (text) => text !== '' && text.length <= MAX_TOKEN_LENGTH,
  ),
}
const IDS = ['id', 'publish_id', 'message_id']
const NEW_JOB = {
  ...TOKEN,
  id: someText,
  body: anyText,
  body_base64: string('Base64', (text) => /^[\w+/-]*={0,2}$/.test(text)),
  headers_json: anyText,
  key: anyText,
  delay_ms: integer(0),
  ttl_ms: integer(0),
  // The operation checks each child.
  children: (value: unknown) => (Array.isArray(value) ? undefined : 'a list of jobs'),
  allow_failed_children: boolean,
}
const BODIES = ['body', 'body_base64']

function shape(
  fields: Readonly<Record<string, Check>>,
  required: readonly string[],
  either?: Shape['either'],
): Shape {
  const all = new Map(Object.entries({ ...COMMON, ...fields }))
  return { fields: all, required: ['topic', ...required], either }
}

const FOR_ENDED = shape({ ...BY_ID, ...TOKEN }, ['channel'], IDS)
const SHAPES = new Map<unknown, Shape>(
  Object.entries({
    find: shape(BY_ID, [], IDS),
    cancel: shape({ ...BY_ID, ...TOKEN, dry_run: boolean, running: boolean }, [], IDS),
    promote: shape({ ...BY_ID, ...TOKEN }, [], IDS),
    retry: FOR_ENDED,
    rerun: FOR_ENDED,
    drop: FOR_ENDED,
    add: shape({ ...NEW_JOB, skip_if_taken: boolean }, ['id'], BODIES),
    replace: shape({ ...NEW_JOB, after_run: boolean, if_id: messageId }, ['id'], BODIES),
    children: shape(
      {
        ...BY_ID,
        limit: integer(1, MAX_CHILDREN),
        after: string("the previous page's next", (text) => /^\d{1,5}$/.test(text)),
      },
      ['channel'],
      IDS,
    ),
    counts: shape({}, ['channel']),
    list: shape(
      {
        ...CONTENT,
        state: string(`one of ${Object.keys(MESSAGE_STATES).join(', ')}`, (text) =>
          Object.hasOwn(MESSAGE_STATES, text),
        ),
        where,
        name: someText,
        limit: integer(1, MAX_PAGE_JOBS),
        after: someText,
      },
      ['channel'],
    ),
    schedule: shape(
      {
        ...TOKEN,
        id: scheduleId,
        definition: object,
        next: integer(1),
        last: integer(1),
        skipped: integer(0, 2 ** 40),
      },
      ['id', 'definition'],
    ),
    unschedule: shape({ ...TOKEN, id: scheduleId }, ['id']),
    find_schedule: shape({ id: scheduleId }, ['id']),
    list_schedules: shape(
      { prefix: anyText, limit: integer(1, MAX_PAGE_JOBS), after: anyText },
      [],
    ),
  } satisfies Record<JobCall['op'], Shape>),
)

const key = integer(0)
const WATCH: Shape = {
  fields: new Map(
    Object.entries({
      key,
      topic: name,
      channel: name,
      id: someText,
      message_id: messageId,
      identify: boolean,
      for: string('changes or result', (text) => text === 'changes' || text === 'result'),
      each_node: boolean,
    }),
  ),
  required: ['topic', 'channel', 'id'],
  either: undefined,
}
const WATCH_REQUEST: Shape = {
  fields: new Map(
    Object.entries({
      watcher: someText,
      watch: listOf('objects with an integer key', (one) => isObject(one) && !key(one['key'])),
      forget: listOf('keys', (one) => !key(one)),
      wait_ms: integer(0, MAX_WATCH_WAIT_MS),
    }),
  ),
  required: [],
  either: undefined,
}

function listOf(expected: string, isValid: (item: unknown) => boolean): Check {
  return (value) =>
    Array.isArray(value) && value.length <= MAX_WATCHES_PER_REQUEST && value.every(isValid)
      ? undefined
      : `a list of up to ${MAX_WATCHES_PER_REQUEST} ${expected}`
}

/** Returns the call, or else what is wrong with it. */
export function parseCall(given: unknown): JobCall | string {
  if (!isObject(given)) return 'a call must be an object'
  const ofOp = SHAPES.get(given['op'])
  if (ofOp === undefined) return `op must be one of ${[...SHAPES.keys()].join(', ')}`
  const problem = problemIn(given, ofOp)
  if (problem !== undefined) return problem
  const isPage = given['op'] === 'list' || given['op'] === 'children'
  if (given['headers'] === true && given['max_bytes'] === undefined && !isPage)
    return 'headers needs max_bytes'
  if (given['allow_failed_children'] !== undefined) return withFailedChildrenHeader(given)
  return given as unknown as JobCall
}

/** The option is stored as a header. In that form, a node of any release takes the call. */
function withFailedChildrenHeader(given: Readonly<Record<string, unknown>>): JobCall | string {
  const { allow_failed_children: isAllowed, ...call } = given
  if (isAllowed === false) return call as unknown as JobCall
  if (call['children'] === undefined) return 'allow_failed_children needs children'
  const headers = ((call['headers_json'] ?? '{}') as string).replace(
    /^\s*\{\s*(\})?/,
    (_, end?: string) => `{"${ALLOW_FAILED_CHILDREN_HEADER}":"true"${end ?? ','}`,
  )
  return { ...call, headers_json: headers } as unknown as JobCall
}

/** Returns the request, or else what is wrong with it. Of its watches, only the keys are checked. */
export function parseWatchRequest(given: unknown): WatchRequest<{ readonly key: number }> | string {
  if (!isObject(given)) return 'expected a JSON object'
  return problemIn(given, WATCH_REQUEST) ?? given
}

/** Returns the watch, or else what is wrong with it. */
export function parseWatch(given: { readonly key: number }): JobWatch | string {
  return problemIn(given, WATCH) ?? (given as JobWatch)
}

function problemIn(
  given: Readonly<Record<string, unknown>>,
  { fields, required, either }: Shape,
): string | undefined {
  for (const field in given) {
    const check = fields.get(field)
    if (check === undefined)
      return `${JSON.stringify(field.slice(0, MAX_NAME_SHOWN))} is not a field of this call, which takes ${[...fields.keys()].join(', ')}`
    const expected = check(given[field])
    if (expected !== undefined) return `${field} must be ${expected}`
  }
  for (const field of required) if (given[field] === undefined) return `${field} is missing`
  if (either !== undefined && either.filter((field) => given[field] !== undefined).length !== 1)
    return `give exactly one of ${either.join(', ')}`
  return undefined
}

export function timeoutOf(call: { readonly timeout_ms?: number | undefined }): number {
  return Math.min(call.timeout_ms ?? MAX_CALL_TIMEOUT_MS, MAX_CALL_TIMEOUT_MS)
}
