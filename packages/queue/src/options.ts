// Checks the arguments of Queue, and turns its options into a declaration.

import { ArgumentError, encodeJson, OptionError } from '@tsq/client'
import { connectionProblems, type Declaration } from '@tsq/admin/api'
import { DEFAULTS, REQUIRED, SERVER_DEFAULTS } from '@tsq/admin/queue-settings'
import {
  isObject,
  parseChannelName,
  parseExactJson,
  parseTopicName,
  type ScheduleFields,
} from '@tsq/protocol'
import {
  type Advice,
  isOptions,
  jsonText,
  kindOf,
  type PlainTimes,
  unknownOption,
  warnOnce,
  withPlainTimes,
} from '@tsq/protocol/calls'

import { QUEUE_ADVICE, SCHEDULE_ADVICE } from './arguments/advice.ts'
import { RUN_TIME_SYNTAX, runTimeOf } from './arguments/run-time.ts'
import { schemaFor, schemasProblems } from './arguments/schemas.ts'
import { keepDeadProblems, keepDeadSettings } from './keep-dead.ts'
import { keepFinishedProblems, keepFinishedSettings } from './keep-finished.ts'
import { RETRY_SYNTAX, retryOf, warnOfRetryAsCount } from './retry.ts'
import type { QueueOptions, QueueSchedule } from './types.ts'

export const DEFAULT_CHANNEL = 'workers'
export const DEFAULT_ADDRESS = '127.0.0.1:4161'
const MAX_TEXT_BYTES = 256
const MAX_TIMER_MS = 2 ** 31 - 1

export const SETTING_OF = {
  attempts: 'max_attempts',
  retry: 'retry',
  orderBy: 'order_by',
  fairBy: 'fair_by',
  rate: 'rate',
  rateScope: 'rate_scope',
  keepResults: 'keep_results',
} as const
const LIMITS = ['timeoutMs', 'closeTimeoutMs', 'maxMessageBytes'] as const
const OPTIONS = [
  ...'connection schema schemas resultSchema channel keepDead keepFinished settings schedules outbox tracing leases version'.split(
    ' ',
  ),
  ...Object.keys(SETTING_OF),
  ...LIMITS,
]

const SCHEDULE_OPTIONS =
  'data name id key priority attempts retry maxRunTime cron zone every missed maxMissed'.split(' ')

type AnyOptions = PlainTimes<QueueOptions<unknown, unknown>>

/** Converts the values of `Temporal` in the options of a queue or a bus. @throws {OptionError} */
export function plainOptions<T>(options: T): PlainTimes<T> {
  return withPlainTimes(options, (text) => new OptionError([text]))
}

/** @throws {OptionError} with every problem in the queue's name and options. */
export function checkOptions(name: string, options: AnyOptions): void {
  if (!isOptions(options)) {
    const advice =
      typeof options === 'function' ? ', and pass a handler to queue.work(handler)' : ''
    throw new OptionError([
      `the options must be an object, not ${kindOf(options)}; write new Queue(name, { connection: 'host:4151' })${advice}`,
    ])
  }
  const { channel = DEFAULT_CHANNEL, connection, schema, outbox, settings, schedules } = options
  const problems = [
    ...unknownIn(options, OPTIONS, QUEUE_ADVICE),
    ...keepDeadProblems(options),
    ...keepFinishedProblems(options),
    ...resultProblems(options),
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
  problems.push(...limitProblems(options))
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
  expect(
    schedules === undefined || isOptions(schedules),
    `schedules must be an object, as in { nightly: { cron: '0 2 * * *', data } }, not ${kindOf(schedules)}; {} deletes the queue's schedules, and undefined keeps them`,
  )
  expect(
    settings === undefined || settings === null || isOptions(settings),
    `settings must be an object such as { ttl: '1h' }, not ${kindOf(settings)}`,
  )
  for (const [key, one] of Object.entries(schedules ?? {}))
    problems.push(...scheduleProblems(key, one))
  problems.push(...schemasProblems(options))
  if (connection !== undefined) problems.push(...connectionProblems(connection))
  if (problems.length > 0) throw new OptionError(problems)
  warnOfOptions(options)
}

function resultProblems({ keepResults, resultSchema, leases }: AnyOptions): string[] {
  if (typeof (keepResults ?? false) !== 'boolean')
    return ["keepResults must be true or false; for how long, write keepFinished: '7d'"]
  if (keepResults === true && leases === false)
    return ['keepResults needs leases, since only their finishes are confirmed; omit leases: false']
  const isSchema = resultSchema === undefined || resultSchema?.['~standard']?.version === 1
  return isSchema ? [] : ['resultSchema is no Standard Schema']
}

export function scheduleProblems(key: string, schedule: QueueSchedule): string[] {
  const problems: string[] = []
  const expect = (isValid: boolean, text: string): unknown => isValid || problems.push(text)
  expect(
    isObject(schedule) && schedule['data'] !== undefined,
    `schedule ${key} needs data, as in { cron: '0 2 * * *', data }`,
  )
  problems.push(...unknownIn(isObject(schedule) ? schedule : {}, SCHEDULE_OPTIONS, SCHEDULE_ADVICE))
  const { priority = 0, attempts = 1, retry = 0, maxRunTime = '1s' } = schedule ?? {}
  expect(Number.isInteger(priority), `schedule ${key}: priority must be an integer`)
  expect(
    Number.isInteger(attempts) && attempts > 0,
    `schedule ${key}: attempts must be an integer from 1`,
  )
  expect(retryOf(retry) !== undefined, `schedule ${key}: ${RETRY_SYNTAX}`)
  expect(runTimeOf(maxRunTime) !== undefined, `schedule ${key}: ${RUN_TIME_SYNTAX}`)
  return problems
}

export function limitProblems(options: Pick<AnyOptions, (typeof LIMITS)[number]>): string[] {
  return LIMITS.flatMap((limit) => {
    const value = options[limit] ?? 1
    const min = limit === 'closeTimeoutMs' ? 0 : 1
    const isValid = Number.isInteger(value) && value >= min && value <= MAX_TIMER_MS
    return isValid ? [] : `${limit} must be an integer from ${min} to ${MAX_TIMER_MS}`
  })
}

/** Warns of the options that are valid, but probably mean something else. */
function warnOfOptions(options: AnyOptions): void {
  const { retry, schedules } = options
  if (meansNoRetry(options))
    warn(
      'retry: false is read as attempts: 1; write that, because retry is the delay before a retry',
    )
  else if ((retry as unknown) === false)
    warn(
      "retry: false means that the queue's attempts follow each other at once; write retry: '0s', or attempts: 1 for no retry",
    )
  else warnOfRetryAsCount(retry, attemptsOf(options))
  for (const one of Object.values(schedules ?? {})) warnOfRetryAsCount(one.retry, one.attempts)
}

function warn(text: string): void {
  warnOnce('new Queue', text)
}

function attemptsOf({ attempts, settings }: AnyOptions): unknown {
  return attempts !== undefined
    ? attempts
    : (settings?.['max_attempts'] ?? settings?.['max-attempts'])
}

/** nsqd would read `retry: false` as no delay, and run a job again at once that must not run again. */
function meansNoRetry(options: AnyOptions): boolean {
  return (options.retry as unknown) === false && attemptsOf(options) === undefined
}

export function unknownIn(given: object, known: readonly string[], advice?: Advice): string[] {
  return Object.keys(given)
    .filter((name) => !known.includes(name))
    .map((name) => `unknown option "${name}": ${unknownOption(name, known, advice)}`)
}

/** @throws {ArgumentError} if `given` has an option that is not among `known`. */
export function checkNames(given: object, known: readonly string[], advice?: Advice): void {
  if (!isObject(given))
    refuse(`the options must be an object with ${known.join(', ')}, not ${kindOf(given)}`)
  for (const name in given)
    if (!known.includes(name)) refuse(unknownIn({ [name]: true }, known, advice)[0]!)
}

/** @throws {ArgumentError} unless `text` is valid as a job's id, key or name. */
export function checkText(name: string, text: unknown): void {
  if (typeof text !== 'string' || text === '' || Buffer.byteLength(text) > MAX_TEXT_BYTES)
    refuse(
      `${name} must be a string of 1 to ${MAX_TEXT_BYTES} bytes${typeof text === 'string' ? '' : `, not ${kindOf(text)}`}`,
    )
}

export function invalidArgument(text: string): Error {
  return new ArgumentError('ERR_ARGUMENT', text)
}

export function refuse(text: string): never {
  throw invalidArgument(text)
}

/** @throws {ArgumentError} if JSON has no form for the data, as for `undefined`. */
export function jsonOf(data: unknown): string {
  if (data === undefined) throw invalidData('the data of a job cannot be undefined')
  return jsonText('the data of a job', data, invalidData)
}

function invalidData(text: string): Error {
  return new ArgumentError('ERR_BODY_TYPE', text)
}

/** @throws {ValidationError} if the data of a schedule does not match the schema. */
export async function declarationOf(
  topic: string,
  options: AnyOptions,
  isEmbedded: boolean,
): Promise<Declaration> {
  // nsqd takes only a range. It gets any other value as it was given, and says what is wrong with it.
  const isRange = String(options.retry).includes('..')
  // The queue has warned of false already.
  const delay = (options.retry as unknown) === false ? 'off' : options.retry
  const values = {
    ...options,
    // JSON has no form for Infinity, and nsqd reads 0 as no limit.
    attempts: meansNoRetry(options) ? 1 : options.attempts === Infinity ? 0 : options.attempts,
    retry: (isRange ? undefined : retryOf(delay)) ?? delay,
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
  for (const [name, schedule] of Object.entries(options.schedules))
    schedules[`${topic}.${name}`] = {
      ...(await fieldsOf(
        topic,
        schedule as PlainTimes<QueueSchedule>,
        schemaFor(options, schedule.name),
      )),
    }
  const defaults = { ...usual, ...settingsNeededBy(Object.values(options.schedules)) }
  return { settings, defaults, schedules, version }
}

/** A schedule as nsqd takes it. @throws {ValidationError} if its data does not match the schema. */
export async function fieldsOf(
  topic: string,
  schedule: PlainTimes<QueueSchedule>,
  schema: ReturnType<typeof schemaFor>,
): Promise<ScheduleFields> {
  const { data, name, priority, attempts, retry, every, maxMissed, maxRunTime, ...rest } = schedule
  const body = jsonOf(data)
  if (schema !== undefined) {
    const example = body
      .replaceAll('{{due}}', new Date().toISOString())
      .replaceAll('{{due_ms}}', String(Date.now()))
    await encodeJson({ topic, schema }, parseExactJson(example))
  }
  return {
    ...rest,
    every: typeof every === 'number' ? `${every}ms` : every,
    body,
    job_name: name,
    priority: priority || undefined,
    max_attempts: attempts,
    retry: retryOf(retry),
    max_run_time: runTimeOf(maxRunTime),
    max_missed: maxMissed,
  }
}

/** The settings without which nsqd would ignore some option of these schedules. */
export function settingsNeededBy(schedules: readonly QueueSchedule[]): Record<string, string> {
  const hasRetries = schedules.some(({ attempts, retry }) => (attempts ?? retry) !== undefined)
  return {
    ...(schedules.some(({ priority }) => priority) && { priorities: 'yes' }),
    ...(hasRetries && { message_retries: 'yes' }),
  }
}
