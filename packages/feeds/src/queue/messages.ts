// Commands and jobs as they lie in topics: JSON. Whoever publishes to the topic of commands is believed what he says, but not that it has the
// right form.

import { parseJson, stringifyJson } from '@tsq/daemon/json'

import { isObject } from '../activity/activity.ts'
import type { Command, Job } from '../commands/command.ts'
import { parseFeedId } from '../feed-id.ts'
import { isId } from '../activity/ids.ts'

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

const COMMANDS: Readonly<Record<string, readonly Shape[]>> = {
  add: [{ activity, feed: optional(feed), to: listOf(feed) }],
  remove: [
    { feed, id },
    { feed, foreignId: text },
  ],
  replace: [{ activity }],
  change: [{ id, set: isObject, unset: listOf(text) }],
  send: [{ feed, id, foreignId: optional(text), to: listOf(feed), notTo: listOf(feed) }],
  follow: [{ source: feed, target: feed, copy: count }],
  mark: [{ feed, seen: mark, read: mark }],
  visit: [{ feed }],
  unfollow: [{ source: feed, target: feed, keep: flag }],
}

const news: Shape = {
  feed,
  id,
  at: optional(id),
  after: optional(feed),
  count: optional(count),
  begun: optional(id),
}

const JOBS: Readonly<Record<string, readonly Shape[]>> = {
  readers: [news],
  followers: [news],
  sent: [{ id, at: optional(id), after: optional(feed) }],
  edge: [{ source: feed, target: feed }],
  visited: [{ feed, after: optional(feed) }],
  push: [{ feed, since: id, after: optional(feed) }],
}

/** @throws {Error} that says what is wrong with it */
export function parseCommand(body: string): Command {
  const value = parse(body, COMMANDS)
  if (!id(value['at'])) throw new Error(`at ${stringifyJson(value['at'])} is no stamp`)
  return value as unknown as Command
}

/** @throws {Error} that says what is wrong with it */
export function parseJob(body: string): Job {
  return parse(body, JOBS) as unknown as Job
}

function parse(
  body: string,
  known: Readonly<Record<string, readonly Shape[]>>,
): Record<string, unknown> {
  const value: unknown = parseJson(body)
  if (!isObject(value)) throw new Error('it is no object')
  const { v, op } = value
  if (v !== 1) throw new Error(`version ${stringifyJson(v)} is not known here, only 1`)
  const shapes = typeof op === 'string' && Object.hasOwn(known, op) ? known[op]! : []
  if (shapes.length === 0) throw new Error(`op ${stringifyJson(op)} is not known`)
  const wrong = shapes.map((shape) =>
    Object.entries(shape).find(([name, isRight]) => !isRight(value[name])),
  )
  if (wrong.includes(undefined)) return value
  const [name] = wrong[0]!
  throw new Error(
    `${name} ${stringifyJson(value[name])?.slice(0, 100)} is not right for ${String(op)}`,
  )
}
