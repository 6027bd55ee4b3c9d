// Checks the arguments of Queue, and turns its options into a declaration.

import { ArgumentError, encodeJson, OptionError } from '@tsq/client'
import type { Declaration } from '@tsq/admin/api'
import { DEFAULTS, REQUIRED, SERVER_DEFAULTS } from '@tsq/admin/queue-settings'
import { isObject, parseChannelName, parseTopicName } from '@tsq/protocol'

import { schemaFor, schemasProblems } from './arguments/schemas.ts'
import { keepDeadProblems, keepDeadSettings } from './keep-dead.ts'
import { keepFinishedProblems, keepFinishedSettings } from './keep-finished.ts'
import { RETRY_SYNTAX, retryOf } from './retry.ts'
import type { QueueOptions, QueueSchedule } from './types.ts'

export const DEFAULT_CHANNEL = 'workers'
const MAX_TEXT_BYTES = 256
const MAX_TIMER_MS = 2 ** 31 - 1

export const SETTING_OF = {
  attempts: 'max_attempts',
  retry: 'retry',
  orderBy: 'order_by',
  fairBy: 'fair_by',
  rate: 'rate',
  rateScope: 'rate_scope',
} as const
const LIMITS = ['timeoutMs', 'closeTimeoutMs', 'maxMessageBytes'] as const
const OPTIONS = [
  ...'connection schema schemas channel keepDead keepFinished settings schedules outbox tracing leases version'.split(
    ' ',
  ),
  ...Object.keys(SETTING_OF),
  ...LIMITS,
]

const SCHEDULE_OPTIONS =
  'data name key priority attempts retry cron zone every missed maxMissed'.split(' ')

type AnyOptions = QueueOptions<unknown, unknown>

/** @throws {OptionError} with every problem in the queue's name and options. */
export function checkOptions(name: string, options: AnyOptions): void {
  const { channel = DEFAULT_CHANNEL, connection, schema, outbox, settings, schedules } = options
  const problems = [
    ...unknownIn(options, OPTIONS),
    ...keepDeadProblems(options),
    ...keepFinishedProblems(options),
  ]
  const expect = (isValid: boolean, text: string): unknown => isValid || problems.push(text)
  const rule = '1 to 64 letters, digits, ".", "_" and "-"'
  expect(typeof name === 'string' && !!parseTopicName(name), `a queue's name must have ${rule}`)
  expect(typeof channel === 'string' && !!parseChannelName(channel), `channel must have ${rule}`)
  expect(
    schema === undefined || schema?.['~standard']?.version === 1,
    'schema is no Standard Schema',
  )
  expect(typeof (options.leases ?? true) === 'boolean', 'leases must be true or false')
  const { version = 0 } = options
  expect(Number.isSafeInteger(version) && version >= 0, 'version must be an integer from 0')
  for (const limit of LIMITS) {
    const value = options[limit] ?? 1
    const min = limit === 'closeTimeoutMs' ? 0 : 1
    const isValid = Number.isInteger(value) && value >= min && value <= MAX_TIMER_MS
    expect(isValid, `${limit} must be an integer from ${min} to ${MAX_TIMER_MS}`)
  }
  if (outbox !== undefined) {
    expect(
      typeof outbox?.db?.query === 'function',
      'outbox.db must have a method query(text, values)',
    )
    problems.push(...unknownIn(outbox ?? {}, ['db', 'table']))
  }
  for (const [option, setting] of Object.entries(SETTING_OF)) {
    const isTwice = options[option as 'rate'] !== undefined && settings?.[setting] !== undefined
    expect(!isTwice, `give either ${option} or settings.${setting}`)
  }
  for (const setting of Object.keys(REQUIRED) as (keyof typeof REQUIRED)[])
    expect(settings?.[setting] === undefined, `settings.${setting} is set by Queue itself`)
  expect(
    options.attempts !== 0,
    'attempts must be at least 1; for no limit, set settings.max_attempts to 0',
  )
  for (const [key, one] of Object.entries(schedules ?? {})) {
    expect(isObject(one) && one['data'] !== undefined, `schedule ${key} needs data`)
    problems.push(...unknownIn(one ?? {}, SCHEDULE_OPTIONS))
    const { priority = 0, attempts = 1, retry = 0 } = one ?? {}
    expect(Number.isInteger(priority), `schedule ${key}: priority must be an integer`)
    expect(
      Number.isInteger(attempts) && attempts > 0,
      `schedule ${key}: attempts must be an integer from 1`,
    )
    expect(retryOf(retry) !== undefined, `schedule ${key}: ${RETRY_SYNTAX}`)
  }
  problems.push(...schemasProblems(options))
  if (connection !== undefined) problems.push(...connectionProblems(connection))
  if (problems.length > 0) throw new OptionError(problems)
}

function connectionProblems(connection: unknown): string[] {
  if (isObject(connection) && 'request' in connection) return []
  if (isObject(connection) && typeof connection['file'] === 'string')
    return unknownIn(connection, ['file'])
  const fields = isObject(connection) ? connection : { address: connection }
  const addresses = [fields['address']].flat()
  if (addresses.length > 0 && addresses.every((one) => typeof one === 'string' && one !== ''))
    return unknownIn(fields, ['address', 'authSecret', 'tls', 'tcpAddress'])
  return [
    'connection must be an HTTP address such as 127.0.0.1:4161, { address, authSecret, tls }, { file }, or a broker from openBroker()',
  ]
}

function unknownIn(given: object, known: readonly string[]): string[] {
  return Object.keys(given)
    .filter((name) => !known.includes(name))
    .map((name) => `unknown option "${name}": expected ${known.join(', ')}`)
}

/** @throws {ArgumentError} if `given` has an option that is not among `known`. */
export function checkNames(given: object, known: readonly string[]): void {
  if (!isObject(given)) refuse('the options must be an object')
  for (const name in given) if (!known.includes(name)) refuse(unknownIn(given, known)[0]!)
}

/** @throws {ArgumentError} unless `text` is valid as a job's id, key or name. */
export function checkText(name: string, text: unknown): void {
  if (typeof text !== 'string' || text === '' || Buffer.byteLength(text) > MAX_TEXT_BYTES)
    refuse(`${name} must be a string of 1 to ${MAX_TEXT_BYTES} bytes`)
}

export function refuse(text: string): never {
  throw new ArgumentError('ERR_ARGUMENT', text)
}

/** @throws {ArgumentError} if JSON has no form for the data, as for `undefined`. */
export function jsonOf(data: unknown): string {
  const text = JSON.stringify(data) as string | undefined
  if (text !== undefined) return text
  throw new ArgumentError('ERR_BODY_TYPE', `the data of a job cannot be ${typeof data}`)
}

/** @throws {ValidationError} if the data of a schedule does not match the schema. */
export async function declarationOf(
  topic: string,
  options: AnyOptions,
  isEmbedded: boolean,
): Promise<Declaration> {
  // nsqd takes only a range. It gets any other value as it was given, and says what is wrong with it.
  const isRange = String(options.retry).includes('..')
  const values = {
    ...options,
    retry: (isRange ? undefined : retryOf(options.retry)) ?? options.retry,
  }
  const named = Object.entries(SETTING_OF).map(([option, setting]) => [
    setting,
    values[option as 'rate'],
  ])
  const given = [...Object.entries(options.settings ?? {}), ...named]
  const settings = {
    ...Object.fromEntries(given.filter(([, value]) => value !== undefined)),
    ...keepDeadSettings(options),
    ...keepFinishedSettings(options),
    ...REQUIRED,
  }
  const { version } = options
  const usual = isEmbedded ? DEFAULTS : SERVER_DEFAULTS
  if (options.schedules === undefined) return { settings, defaults: usual, version }
  const schedules: Record<string, Record<string, unknown>> = {}
  for (const [name, schedule] of Object.entries(options.schedules)) {
    const { data, name: jobName, priority, attempts, retry, every, maxMissed, ...rest } = schedule
    const body = jsonOf(data)
    const example = body
      .replaceAll('{{due}}', new Date().toISOString())
      .replaceAll('{{due_ms}}', String(Date.now()))
    const schema = schemaFor(options, jobName)
    if (schema !== undefined) await encodeJson({ topic, schema }, JSON.parse(example))
    schedules[`${topic}.${name}`] = {
      ...rest,
      every: typeof every === 'number' ? `${every}ms` : every,
      body,
      job_name: jobName,
      priority: priority || undefined,
      max_attempts: attempts,
      retry: retryOf(retry),
      max_missed: maxMissed,
    }
  }
  const defaults = { ...usual, ...settingsNeededBy(Object.values(options.schedules)) }
  return { settings, defaults, schedules, version }
}

/** The settings without which nsqd would ignore some option of these schedules. */
function settingsNeededBy(schedules: readonly QueueSchedule[]): Record<string, string> {
  const hasRetries = schedules.some(({ attempts, retry }) => (attempts ?? retry) !== undefined)
  return {
    ...(schedules.some(({ priority }) => priority) && { priorities: 'yes' }),
    ...(hasRetries && { message_retries: 'yes' }),
  }
}
