// The fields of a schedule that become headers of its messages.

import { CHANNEL_SETTINGS, type Topic } from '@tsq/broker'
import type { Definition } from '@tsq/cluster/catalog'
import {
  formatDuration,
  MAX_PRIORITY,
  parseRunTime,
  RUN_TIME_HEADER,
  RUN_TIME_RULE,
} from '@tsq/protocol'

export type HeaderValues = Pick<
  Definition,
  'key' | 'id' | 'jobName' | 'priority' | 'maxAttempts' | 'retry' | 'maxRunTime'
>

interface HeaderField {
  readonly property: keyof HeaderValues
  /** Its name in HTTP and in the configuration file. */
  readonly name: string
  readonly header: string
  /** The channel setting without which the header has no effect. */
  readonly setting?: string
}

export const HEADER_FIELDS: readonly HeaderField[] = [
  { property: 'key', name: 'key', header: '##key' },
  { property: 'id', name: 'id', header: '##id' },
  { property: 'jobName', name: 'job_name', header: 'name' },
  { property: 'priority', name: 'priority', header: '##priority', setting: 'priorities' },
  {
    property: 'maxAttempts',
    name: 'max_attempts',
    header: '##max_attempts',
    setting: 'message_retries',
  },
  { property: 'retry', name: 'retry', header: '##retry', setting: 'message_retries' },
  { property: 'maxRunTime', name: 'max_run_time', header: RUN_TIME_HEADER },
]

const MAX_ATTEMPTS = 65_535
const RETRY = CHANNEL_SETTINGS.find(({ name }) => name === 'retry')!

/** Undefined if the messages have no headers. @param added further headers, of one run. */
export function headersOf(
  values: HeaderValues,
  added: Readonly<Record<string, string>> = {},
): Buffer | undefined {
  const entries = HEADER_FIELDS.filter(({ property }) => values[property] !== undefined).map(
    ({ property, header }) => [header, String(values[property])],
  )
  // Every run has the same id, which the last one must not keep for `dedupe_for`.
  if (values.id !== undefined) entries.push(['##reuse', 'true'])
  entries.push(...Object.entries(added))
  return entries.length > 0 ? Buffer.from(JSON.stringify(Object.fromEntries(entries))) : undefined
}

/** Returns the fields `priority`, `max_attempts`, `max_run_time` and `retry` in canonical form. */
export function parseJobOptions(
  given: Readonly<Record<string, unknown>>,
  invalid: (field: string, value: unknown, rule: string) => never,
): HeaderValues {
  const integer = (name: string, min: number, max: number): number | undefined => {
    const value = given[name] as number | undefined
    if (value === undefined || (Number.isInteger(value) && value >= min && value <= max))
      return value
    return invalid(name, value, `must be an integer from ${min} to ${max}`)
  }
  const priority = integer('priority', -MAX_PRIORITY, MAX_PRIORITY) ?? 0
  const maxAttempts = integer('max_attempts', 1, MAX_ATTEMPTS)
  const { retry, max_run_time: runTime } = given
  const runTimeMs = parseRunTime(runTime)
  if (runTime !== undefined && runTimeMs === undefined)
    invalid('max_run_time', runTime, `must be ${RUN_TIME_RULE}`)
  const values = {
    ...(priority !== 0 && { priority }),
    ...(maxAttempts && { maxAttempts }),
    ...(runTimeMs && { maxRunTime: formatDuration(runTimeMs) }),
  }
  if (retry === undefined) return values
  const read =
    typeof retry === 'string' ? RETRY.read(retry, { maxReqTimeoutMs: undefined }) : undefined
  if (read === undefined)
    invalid('retry', retry, 'must be off, or min..max such as 1s..10m, from 10ms')
  return { ...values, retry: String(RETRY.write(read)) }
}

/** Warns of each field that the topic and its channels do not read on this node. */
export function unreadFieldWarnings(
  schedule: Readonly<Record<string, unknown>>,
  topic: Topic | undefined,
): string[] {
  const isOn = (setting: string): boolean =>
    topic !== undefined &&
    [undefined, ...topic.channels.keys()].some(
      (channel) => topic.settings.view(channel).settings[setting] === 'yes',
    )
  const unread = HEADER_FIELDS.filter(
    ({ name, setting }) => schedule[name] !== undefined && setting !== undefined && !isOn(setting),
  ).map(({ name, setting }) => `${name} has no effect until the channel has ${setting}=yes`)
  return [...unread, ...untrackedIdWarning(schedule['id'], topic)]
}

export function untrackedIdWarning(id: unknown, topic: Topic | undefined): string[] {
  const values = id === undefined ? undefined : topic?.settings.forTopic()
  if (id === undefined || (values?.trackIds === true && values.dedupeBy !== 'off')) return []
  return ['id skips no run until the topic has dedupe_by=id and track_ids=yes']
}
