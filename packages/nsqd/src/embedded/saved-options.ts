// openBroker()'s options are in the program, so an nsqd that later serves its data path would silently run without
// them. The broker saves them as a configuration file, and nsqd names each one that it does not have, or does not start. It does not
// apply the file by itself: its flags and configuration remain the only source of its options.

import { existsSync } from 'node:fs'
import path from 'node:path'

import {
  type ConfigTable,
  exists,
  type Logger,
  type Option,
  resolveOptions,
  StartupError,
} from '@tsq/daemon'

import { effectiveLimits } from '../options/time-limits.ts'
import { type NsqdOptions, nsqdOptions } from '../options/options.ts'
import { NodeFiles } from '../system/node-files.ts'

const FILE = 'embedded.cfg'
const HEADER = `# The options of the last openBroker() on this data path, for nsqd --config or tsq up --config.
# openBroker() overwrites this file. nsqd warns, or does not start, while its own options differ; delete the file to stop that.
`
/** The options that openBroker() documents, except for the tables. */
const NAMES = [
  'ackAfter',
  'msgTimeoutMs',
  'maxMsgTimeoutMs',
  'maxReqTimeoutMs',
  'maxDeferTimeoutMs',
  'maxMsgSize',
  'maxBodySize',
  'newTopicChannels',
  'shutdownGraceMs',
  'maxBytesPerFile',
  'diskReserve',
  'syncEvery',
  'syncTimeoutMs',
  'tailBytesPerTopic',
  'tailBytes',
  'maxOpenFiles',
  'memQueueSize',
  'maxEphemeralBytes',
  'maxDeferred',
  'maxHeartbeatIntervalMs',
  'maxRdyCount',
  'maxOutputBufferSize',
  'maxOutputBufferTimeoutMs',
  'minOutputBufferTimeoutMs',
  'outputBufferTimeoutMs',
  'connectionBytes',
  'maxChannelConsumers',
  'nodeId',
  'e2eLatencyWindowMs',
  'runSchedules',
  'blockingSync',
  'e2eLatencyPercentiles',
] as const
type Name = (typeof NAMES)[number]

/**
 * Ports, logins and replication need a real nsqd. Their options pass validation, but would have no effect.
 *
 * @throws {StartupError}
 */
export function refuseServerOptions(given: Partial<NsqdOptions>): void {
  const supported = new Set<string>([...NAMES, 'dataPath', 'topics', 'schedules'])
  const names = Object.entries(given)
    .filter(([name, value]) => !supported.has(name) && isSet(value))
    .map(([name]) => name)
  if (names.length === 0) return
  throw new StartupError(
    `openBroker() does not support ${names.join(', ')}; omit what it does not support, or run nsqd`,
  )
}

/** A full disk must not keep the broker from opening, so a failure is only logged. */
export function saveOptions(dataPath: string, given: Partial<NsqdOptions>, logger: Logger): void {
  const lines = NAMES.filter((name) => isSet(given[name])).map((name) => lineOf(name, given))
  for (const kind of ['topics', 'schedules'] as const) {
    for (const table of given[kind] ?? []) {
      lines.push('', `[[${kind}]]`, ...settingsIn(table).map(([key, value]) => pair(key, value)))
    }
  }
  const files = new NodeFiles()
  const file = path.join(dataPath, FILE)
  const content = Buffer.from(`${HEADER}${lines.join('\n')}\n`)
  try {
    if (lines.length === 0) files.remove(file)
    else if (files.readWhole(file)?.equals(content) !== true) files.replace(file, content, true)
  } catch (error) {
    logger.error(`cannot save the broker's options in ${file}: ${(error as Error).message}`)
  }
}

/**
 * Without the broker's tables, nsqd would delete its schedules, and stop ordering and keeping its messages. An nsqd with
 * tables of its own has been configured for this data path, so {@link warnOfLostOptions} only names the differences.
 *
 * @throws if the broker had `topics` or `schedules`, and nsqd has none.
 */
export function checkSavedTables(options: NsqdOptions): void {
  const file = path.join(options.dataPath, FILE)
  if (!existsSync(file)) return
  const saved = resolveOptions(nsqdOptions, {
    program: 'nsqd',
    argv: [`--config=${file}`],
    env: {},
  })
  if (saved.kind !== 'options') return
  const lost = (['topics', 'schedules'] as const).filter(
    (kind) => saved.values[kind].length > 0 && options[kind].length === 0,
  )
  if (lost.length === 0) return
  throw new Error(
    `openBroker() has run here with ${lost.join(' and ')}, which this nsqd lacks. To keep them, start with --config=${file}; to drop them, delete that file`,
  )
}

export function warnOfLostOptions(given: NsqdOptions, logger: Logger): void {
  const options = { ...given, ...effectiveLimits(given) }
  const file = path.join(options.dataPath, FILE)
  try {
    if (!exists(file)) return
  } catch (error) {
    return logger.warn(`cannot read openBroker()'s options: ${(error as Error).message}`)
  }
  // With the current options as defaults, only what the file sets can differ.
  const table = Object.fromEntries(
    Object.entries(nsqdOptions).map(([name, option]) => [
      name,
      { ...option, default: options[name as keyof NsqdOptions], defaultFrom: undefined },
    ]),
  ) as typeof nsqdOptions
  const saved = resolveOptions(table, { program: 'nsqd', argv: [`--config=${file}`], env: {} })
  if (saved.kind === 'error') logger.warn(`cannot read openBroker()'s options: ${saved.message}`)
  if (saved.kind !== 'options') return
  const lost = differences(saved.values, options)
  for (const text of lost) logger.warn(`openBroker() option not in effect: ${text}`)
  if (lost.length > 0) {
    logger.warn(
      `to keep these options, start with --config=${file}; to drop them, delete that file`,
    )
  }
}

function differences(saved: NsqdOptions, current: NsqdOptions): string[] {
  const lost = NAMES.filter((name) => !isKept(saved[name], current[name])).map(
    (name) => `${lineOf(name, saved)} (now ${JSON.stringify(valueOf(name, current))})`,
  )
  for (const { name } of saved.schedules) {
    const isListed = current.schedules.some((table) => table['name'] === name)
    if (!isListed) lost.push(`schedule ${JSON.stringify(name)}`)
  }
  const kept = byPattern(current.topics)
  for (const [match, settings] of byPattern(saved.topics)) {
    for (const [key, value] of settingsIn(settings)) {
      if (isKept(value, kept.get(match)?.[key])) continue
      lost.push(`${pair(key, value)} for topics ${JSON.stringify(match)}`)
    }
  }
  return lost
}

function isKept(saved: unknown, current: unknown): boolean {
  if (!Array.isArray(saved)) return textOf(saved) === textOf(current)
  return Array.isArray(current) && saved.every((item) => current.includes(item))
}

/** Later tables override earlier ones. */
function byPattern(rules: readonly ConfigTable[]): Map<unknown, ConfigTable> {
  const merged = new Map<unknown, ConfigTable>()
  for (const { match, ...settings } of rules)
    merged.set(match, { ...merged.get(match), ...settings })
  return merged
}

function settingsIn(rule: ConfigTable): [string, unknown][] {
  return Object.entries(rule).filter(([, value]) => isSet(value))
}

function isSet(value: unknown): boolean {
  return value !== undefined && value !== null
}

function lineOf(name: Name, options: Partial<NsqdOptions>): string {
  return pair(nsqdOptions[name].key, valueOf(name, options))
}

/** As the configuration file has it: a duration needs its unit. */
function valueOf(name: Name, options: Partial<NsqdOptions>): unknown {
  const option = nsqdOptions[name] as Option<unknown>
  return option.kind === 'duration' ? option.format(options[name]) : options[name]
}

function pair(key: string, value: unknown): string {
  // A schedule's body is JSON, which has values that TOML lacks.
  const written = key === 'body' && typeof value !== 'string' ? JSON.stringify(value) : value
  return `${/^[\w-]+$/.test(key) ? key : tomlOf(key)} = ${tomlOf(written)}`
}

function tomlOf(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(tomlOf).join(',')}]`
  if (typeof value === 'object' && value !== null) {
    const members = Object.entries(value).map(([key, item]) => `${tomlOf(key)} = ${tomlOf(item)}`)
    return `{ ${members.join(', ')} }`
  }
  if (typeof value !== 'string') return String(value)
  // TOML allows neither half a surrogate pair nor a raw DEL.
  return JSON.stringify(Buffer.from(value).toString()).replaceAll('\x7f', '\\u007f')
}

function textOf(value: unknown): string {
  return typeof value === 'string' ? value : tomlOf(value)
}
