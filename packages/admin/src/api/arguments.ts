// Checks arguments at run time: in plain JavaScript, a misspelled `dryRun` must not delete anything.

import { isValidName, parseTime } from '@tsq/protocol'
import {
  isOptions,
  kindOf,
  type PlainTimes,
  unknownOption,
  withPlainTimes,
} from '@tsq/protocol/calls'
import { LOOKUPD_HTTP } from '@tsq/protocol/values'

import { httpAddressesOf, isAddresses } from './addresses.ts'
import { ADMIN_API, OPTION_ADVICE } from './admin-api.ts'
import { AdminError } from './error.ts'
import type { AdminResult } from './types.ts'
import type { AdminBroker, AdminOptions, Position } from './types.ts'

const MAX_IDS = 100
const STATES = ['pending', 'waiting', 'deferred', 'in_flight', 'dead', 'finished']

export interface Servers {
  readonly lookupds: readonly string[]
  readonly nsqds: readonly string[]
}

type Rule = readonly [expected: string, test: (value: unknown) => boolean]

const isText = (value: unknown): boolean => typeof value === 'string' && value.trim() !== ''
const BOOLEAN: Rule = ['true or false', (value) => typeof value === 'boolean']
const TEXT: Rule = ['a non-empty string', isText]
/** The id of a job may consist of spaces. */
const ID: Rule = ['a non-empty string', (value) => typeof value === 'string' && value !== '']
const COUNT: Rule = [
  'a positive integer',
  (value) => Number.isSafeInteger(value) && Number(value) > 0,
]
const WHOLE: Rule = [
  'an integer from 0',
  (value) => Number.isSafeInteger(value) && Number(value) >= 0,
]
const NAME: Rule = [
  '1 to 64 letters, digits, ".", "_" or "-", optionally ending in #ephemeral',
  (value) => typeof value === 'string' && isValidName(value),
]
const POSITION: Rule = [
  'a non-empty string or a valid Date',
  (value) => isText(value) || (value instanceof Date && !Number.isNaN(value.getTime())),
]
const OBJECT: Rule = [
  'an object',
  (value) => typeof value === 'object' && value !== null && !Array.isArray(value),
]

const RULES = {
  topic: NAME,
  channel: NAME,
  name: [
    '1 to 64 letters, digits, ".", "_" or "-"',
    (value) => NAME[1](value) && !String(value).includes('#'),
  ],
  definition: OBJECT,
  options: OBJECT,
  settings: OBJECT,
  defaults: OBJECT,
  channels: OBJECT,
  together: OBJECT,
  schedules: OBJECT,
  version: WHOLE,
  holdForMs: ['a number from 0', (value) => Number.isFinite(value) && Number(value) >= 0],
  appliedOn: OBJECT,
  tls: OBJECT,
  dryRun: BOOLEAN,
  keepUnread: BOOLEAN,
  force: BOOLEAN,
  discard: BOOLEAN,
  events: BOOLEAN,
  isOneLog: BOOLEAN,
  afterRun: BOOLEAN,
  ifId: TEXT,
  checkDeparted: BOOLEAN,
  allowPartial: BOOLEAN,
  wholeCluster: BOOLEAN,
  onWait: ['a function', (value) => typeof value === 'function'],
  from: POSITION,
  position: POSITION,
  id: ID,
  publishId: ID,
  token: TEXT,
  key: TEXT,
  headers: OBJECT,
  ttlMs: COUNT,
  delayMs: ['a number from 0', (value) => Number.isFinite(value) && Number(value) >= 0],
  body: [
    'a string or a Uint8Array',
    (value) => typeof value === 'string' || value instanceof Uint8Array,
  ],
  filter: ['a string', (value) => typeof value === 'string'],
  where: TEXT,
  jobName: TEXT,
  after: TEXT,
  state: [STATES.join(', '), (value) => STATES.includes(value as string)],
  why: TEXT,
  node: TEXT,
  copy: TEXT,
  limit: COUNT,
  maxBytes: COUNT,
  timeLimitMs: COUNT,
  maxPauseMs: COUNT,
  partitions: WHOLE,
  onProgress: ['a function', (value) => typeof value === 'function'],
  requestTimeoutMs: COUNT,
  authSecret: ['a string', (value) => typeof value === 'string'],
  lookupd: ['one or more addresses', isAddresses],
  nsqd: [
    'one or more addresses, or a broker from openBroker()',
    (value) => isAddresses(value) || isBroker(value),
  ],
  ids: [
    `1 to ${MAX_IDS} message ids or publish ids, none of them empty, with a comma or with spaces around it`,
    (value) =>
      Array.isArray(value) &&
      value.length > 0 &&
      value.length <= MAX_IDS &&
      value.every((id) => typeof id === 'string' && /^[^\s,]([^,]*[^\s,])?$/.test(id)),
  ],
} as const satisfies Record<string, Rule>

export type ArgumentName = keyof typeof RULES
export type Arguments = Partial<Record<ArgumentName, unknown>>

export function invalid(message: string, result?: AdminResult): never {
  throw new AdminError('INVALID_ARGUMENT', message, result)
}

/** Converts the values of `Temporal` among options or named arguments. */
export function plain<T>(given: T): PlainTimes<T> {
  return withPlainTimes(given, ADMIN_API.invalid)
}

/** Checks required arguments, and `options` against the list of those allowed. */
export function checkArguments(given: Arguments, allowed: readonly ArgumentName[] = []): void {
  for (const [name, value] of Object.entries(plain(given))) check(name as ArgumentName, value)
  for (const [name, value] of Object.entries(plain(given.options ?? {}))) {
    if (value === undefined) continue
    const known = allowed.find((one) => one === name)
    if (known === undefined)
      invalid(`unknown option "${name}": ${unknownOption(name, allowed, OPTION_ADVICE)}`)
    check(known, value)
  }
}

function check(name: ArgumentName, value: unknown): void {
  const [expected, test] = RULES[name]
  if (test(value)) {
    if (RULES[name] === OBJECT) refuseLostValues(name, value as object)
    return
  }
  const shown = typeof value === 'string' ? ` ${JSON.stringify(value)}` : ''
  invalid(`invalid ${name}${shown}: must be ${expected}`)
}

/** Refuses what JSON would drop, or turn into the `null` that restores a setting's default. */
function refuseLostValues(name: ArgumentName, given: object): void {
  if (!isOptions(given)) invalid(`${name} must be a plain object, not ${kindOf(given)}`)
  if (name !== 'settings' && name !== 'defaults' && name !== 'definition') return
  for (const [field, value] of Object.entries(given)) {
    if (typeof value === 'function' || (typeof value === 'number' && !Number.isFinite(value)))
      invalid(`invalid ${name}: ${field} cannot be ${kindOf(value)}`)
  }
}

function isBroker(value: unknown): value is AdminBroker {
  return typeof value === 'object' && value !== null && 'request' in value
}

/** Undefined if the options name no server. */
export function serversOf({ lookupd, nsqd }: AdminOptions): Servers | AdminBroker | undefined {
  if (lookupd === undefined && nsqd === undefined) return undefined
  if (lookupd !== undefined && nsqd !== undefined) {
    invalid('give either nsqlookupd addresses or nsqd addresses, not both')
  }
  return isBroker(nsqd)
    ? nsqd
    : { lookupds: httpAddressesOf(lookupd, LOOKUPD_HTTP), nsqds: httpAddressesOf(nsqd) }
}

/** Converts times to UTC, so that nodes in different time zones agree. */
export function formatPosition(given: Position): string {
  const { position } = plain({ position: given })
  if (position instanceof Date) return position.toISOString()
  const ms = /^\s*\d{4}-/.test(position) ? parseTime(position) : undefined
  return ms === undefined ? position : new Date(ms).toISOString()
}
