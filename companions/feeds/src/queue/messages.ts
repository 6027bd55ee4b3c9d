// Parses the JSON messages of the command and job topics. Publishers are trusted, so only the structure is validated.

import { parseJson } from '@tsq/daemon/json'
import { isObject } from '@tsq/protocol'

import type { Command, Job } from '../commands/command.ts'
import { parseFeedId } from '../feed-id.ts'
import { isId } from '../activity/ids.ts'
import { KIND } from '../records/reaction.ts'
import { isRecordName, NAME, RECORD_KINDS } from '../records/record.ts'
import { STORE_ID } from '../store/keys.ts'

type Check = (value: unknown) => boolean
type Shape = Readonly<Record<string, Check>>

const feed: Check = (value) => typeof value === 'string' && parseFeedId(value) !== undefined
const id: Check = (value) => typeof value === 'string' && isId(value)
const text: Check = (value) => typeof value === 'string'
const flag: Check = (value) => typeof value === 'boolean'
const count: Check = (value) => Number.isSafeInteger(value) && Number(value) >= 0
const activity: Check = (value) =>
  isObject(value) && id(value['id']) && optional(text)(value['foreign_id'])
const listOf =
  (check: Check): Check =>
  (value) =>
    Array.isArray(value) && value.every(check)
const optional =
  (check: Check): Check =>
  (value) =>
    value === undefined || check(value)
const mark: Check = (value) =>
  isObject(value) &&
  text(value['all']) &&
  isObject(value['groups']) &&
  Object.values(value['groups']).every(text)

const matching =
  (pattern: RegExp): Check =>
  (value) =>
    typeof value === 'string' && pattern.test(value)
const responseJson =
  (shape: Shape): Check =>
  (value) =>
    isObject(value) && Object.entries(shape).every(([name, isValid]) => isValid(value[name]))

const withData = responseJson({ data: isObject })
const reaction = responseJson({
  kind: matching(KIND),
  activityId: id,
  userId: matching(NAME),
  parent: (value) => value === '' || matching(NAME)(value),
  depth: count,
  data: isObject,
  targets: listOf(feed),
  extra: isObject,
})
const puts = RECORD_KINDS.map((kind): Shape => ({
  kind: (value) => value === kind,
  name: (value) => typeof value === 'string' && isRecordName(kind, value),
  value: optional(kind === 'reaction' ? reaction : withData),
  created: optional(id),
  follows: optional(id),
  overwrite: optional(flag),
  keeps: optional((value) => value === '' || id(value)),
}))
const intent = optional(
  responseJson({ feed, isAdded: optional(flag), to: listOf(feed), notTo: optional(listOf(feed)) }),
)

const COMMANDS: Readonly<Record<string, readonly Shape[]>> = {
  add: [{ activity, feed: optional(feed), to: listOf(feed) }],
  remove: [
    { feed, id, hide: optional(flag) },
    { feed, foreignId: text },
  ],
  erase: [{ id }],
  put: puts,
  replace: [{ activity, keepsTargets: optional(flag), intent }],
  change: [{ id, set: isObject, unset: listOf(text), intent }],
  send: [{ feed, id, foreignId: optional(text), to: listOf(feed), notTo: listOf(feed) }],
  follow: [{ source: feed, target: feed, copy: count }],
  mark: [{ feed, seen: mark, read: mark }],
  visit: [{ feed }],
  unfollow: [{ source: feed, target: feed, keep: flag }],
}

const fanOutFields: Shape = {
  feed,
  id,
  at: optional(id),
  foreignId: optional(text),
  after: optional(feed),
  hide: optional(flag),
  count: optional(count),
  begun: optional(id),
}

const JOBS: Readonly<Record<string, readonly Shape[]>> = {
  readers: [fanOutFields],
  followers: [fanOutFields],
  sent: [{ id, at: optional(id), foreignId: optional(text), after: optional(feed) }],
  edge: [{ source: feed, target: feed }],
  visited: [{ feed, after: optional(feed) }],
  push: [{ feed, since: id, after: optional(feed) }],
}

/** @throws {Error} for an invalid message */
export function parseCommand(body: string): Command {
  const value = parse(body, COMMANDS)
  if (!id(value['at'])) throw new Error(`invalid stamp ${JSON.stringify(value['at'])}`)
  return value as unknown as Command
}

/** @throws {Error} for an invalid message */
export function parseJob(body: string): Job {
  return parse(body, JOBS) as unknown as Job
}

function parse(
  body: string,
  known: Readonly<Record<string, readonly Shape[]>>,
): Record<string, unknown> {
  const value: unknown = parseJson(body)
  if (!isObject(value)) throw new Error('the message is not a JSON object')
  const { v, op } = value
  if (v !== 1) throw new Error(`unsupported message version ${JSON.stringify(v)}; expected 1`)
  if (!optional(matching(STORE_ID))(value['store'])) {
    throw new Error(`invalid store ${JSON.stringify(value['store']).slice(0, 100)}`)
  }
  const shapes = typeof op === 'string' && Object.hasOwn(known, op) ? known[op]! : []
  if (shapes.length === 0) throw new Error(`unknown op ${JSON.stringify(op)}`)
  const wrong = shapes.map((shape) =>
    Object.entries(shape).find(([name, isValid]) => !isValid(value[name])),
  )
  if (wrong.includes(undefined)) return value
  const [name] = wrong[0]!
  throw new Error(
    `invalid ${name} for op ${String(op)}: ${JSON.stringify(value[name])?.slice(0, 100)}`,
  )
}
