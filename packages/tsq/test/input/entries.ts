// Every flag, setting and parameter of nsqd's routes, taken from the declarations.

import { checkSettings, SETTINGS, SettingsError, warningsOf } from '@tsq/broker'
import { HttpError, type HttpRequest, type Option, OptionValueError } from '@tsq/daemon'
import { ENDPOINTS, parseSchedule, ScheduleError } from '@tsq/nsqd/testing'
import type { ValueKind } from '@tsq/protocol/values'
import { clientKeys } from '@tsq/tools'

import { commands, loadCommands } from '../../src/manual.ts'

export interface Entry {
  readonly name: string
  readonly kind: ValueKind | undefined
  /** Undefined if the text is refused. */
  readonly read: (text: string) => unknown
}

const NOW_MS = Date.UTC(2026, 5, 1)
const LIMITS = { maxReqTimeoutMs: undefined }
const REQUEST = { method: 'POST', query: new Map() } as unknown as HttpRequest

/** By the word that follows a flag in the help. */
const FLAG_KINDS: Readonly<Record<string, ValueKind>> = {
  duration: 'duration',
  time: 'time',
  int: 'integer',
  size: 'size',
  float: 'number',
  factor: 'number',
  percent: 'number',
  rate: 'rate',
}

function entry(name: string, kind: ValueKind | undefined, parse: Entry['read']): Entry {
  const read = (text: string): unknown => {
    try {
      return parse(text)
    } catch (error) {
      if (
        [HttpError, OptionValueError, ScheduleError, SettingsError].some(
          (type) => error instanceof type,
        )
      )
        return undefined
      throw error
    }
  }
  return { name, kind, read }
}

async function flags(): Promise<Entry[]> {
  const names = new Map<Option<unknown>, string>()
  for (const { name, command } of await loadCommands(commands)) {
    for (const option of Object.values(command?.options ?? {}))
      names.set(option, `${name} --${option.flag}`)
  }
  return [...names].map(([option, name]) => {
    if (option.flag === 'where')
      return entry(name, 'filter', (text) => (option.problem(text) ? undefined : text || undefined))
    return entry(name, FLAG_KINDS[option.typeName], (text) => {
      const value = option.parse(text)
      return option.typeName === 'time' ? (value as { at: Date }).at.getTime() : value
    })
  })
}

function clientOptions(): Entry[] {
  return Object.entries(clientKeys).flatMap(([name, key]) =>
    key.kind === undefined
      ? []
      : entry(`--consumer-opt ${name}`, key.kind, (text) => key.read(name, text)),
  )
}

function settings(): Entry[] {
  return SETTINGS.map((row) =>
    entry(`setting ${row.name}`, row.kind, (text) => {
      const given = { [row.name]: text }
      warningsOf(given)
      return row.read(checkSettings(given, 'topic', LIMITS)[row.name], LIMITS)
    }),
  )
}

function parameters(): Entry[] {
  return [...ENDPOINTS].flatMap(([route, { required, optional }]) =>
    Object.entries({ ...required, ...optional }).map(([name, { kind, parse }]) =>
      entry(`${route} ${name}`, kind, (text) => {
        let value = parse(text, name, REQUEST)
        if (typeof value === 'function') value = (value(NOW_MS) as { ms?: number }).ms
        // It becomes a header, which must consist of digits.
        if (name === 'ttl') return /^\d+$/.test(value as string) ? Number(value) : undefined
        return Number.isNaN(value) ? undefined : value
      }),
    ),
  )
}

export const ENTRIES: readonly Entry[] = [
  ...(await flags()),
  ...clientOptions(),
  ...settings(),
  ...parameters(),
  entry('schedule every', 'duration', (every) =>
    parseSchedule({ topic: 't', body: 'b', every }, 1_024, NOW_MS),
  ),
]
