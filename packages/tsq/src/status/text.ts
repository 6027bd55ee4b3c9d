// `tsq status` for a terminal.

import { isUndivided, listed } from '@tsq/admin'
import { alignColumns } from '@tsq/daemon/command'
import { formatDuration, formatSize } from '@tsq/protocol'

import { counted } from '../common/output.ts'
import { addressesOf } from '../up/addresses.ts'
import type { CheckedDaemon } from './daemons.ts'
import type { OkToStop } from './redundancy.ts'
import type { NatsStatus, NodeStatus, PartitionStatus, Report } from './report.ts'

// Without --all, these limits keep the report of a working cluster to about one screen.

/** With more partitioned topics, only the totals are listed. */
const MAX_TOPICS = 3
/** Further nodes are only counted, unless something is wrong with them. */
const MAX_NODES = 5
/** More notices would push the errors and warnings off the screen. More kinds are printed without their advice. */
const MAX_NOTICES = 3
/** Further kinds of notices are only counted. */
const MAX_KINDS = 6
/** How many reasons or unchecked parts the last two lines spell out. */
const MAX_REASONS = 2

type Findings = Report['findings']

export function reportLines(report: Report, showsAll = false): string[] {
  const { daemons, lookupds, nodes, nats, partitions, findings } = report
  const serious = findings.filter(isSerious)
  const minor = findings
    .filter((one) => !isSerious(one))
    .toSorted((a, b) => Number(b.failsCheck === true) - Number(a.failsCheck === true))
  const layouts = [...Map.groupBy(partitions, ({ topic }) => topic).values()]
  const undivided = layouts.filter(isUndivided).map((all) => all.find(({ retired }) => !retired)!)
  const divided = layouts.filter((all) => !isUndivided(all)).flat()
  const maxReasons = showsAll ? Infinity : MAX_REASONS
  const sections = [
    alignColumns(daemons.map(daemonRow)),
    nodes.length === 0 ? [] : nodeLines(report, showsAll),
    [
      ...Array.from(
        Map.groupBy(lookupds, ({ health }) => health),
        ([health, some]) =>
          `nsqlookupd ${some.map(({ address }) => address).join(', ')}: ${health}`,
      ),
      ...(nats === null ? [] : [natsLine(nats)]),
    ],
    nats === null || nats.servers.length === 0 ? [] : serverTable(nats),
    leaderLines(undivided, showsAll),
    divided.length === 0 ? [] : leaderTable(divided, showsAll),
    ...serious.map(findingLines),
    ...(showsAll ? minor.map(findingLines) : [noticeLines(minor, serious.length > 0)]),
    [
      ...(nodes.length === 0 ? [] : [stopLine(report.okToStop, maxReasons)]),
      verdictLine(report, maxReasons),
    ],
  ]
  return sections.flatMap((lines) => (lines.length === 0 ? [] : ['', ...lines])).slice(1)
}

/** Only what is wrong. A healthy cluster has no lines, since cron mails any output. */
export function checkLines(report: Report): string[] {
  if (report.healthy) return []
  const findings = report.findings.filter((one) => isSerious(one) || one.failsCheck === true)
  return [...findings.flatMap(findingLines), verdictLine({ ...report, findings }, Infinity)]
}

function isSerious({ level }: Findings[number]): boolean {
  return level === 'error' || level === 'warning'
}

function findingLines({ level, cause, next }: Findings[number]): string[] {
  return [`${level}: ${cause}`, ...(next === '' ? [] : [`  ${next}`])]
}

/** The notices of one code share a line. Logged lines have nothing else in common, so the first few get their own. */
function noticeLines(notices: Findings, hasProblems: boolean): string[] {
  const logged = notices.filter(({ code }) => code === 'PROBLEM_LOGGED').slice(0, MAX_NOTICES)
  const kinds = [
    ...Map.groupBy(notices, (one) => (logged.includes(one) ? one.cause : one.code)).values(),
  ]
  const shown = kinds.slice(0, hasProblems && notices.length > MAX_NOTICES ? 0 : MAX_KINDS)
  const hasRoom = kinds.length <= MAX_NOTICES
  const lines = shown.flatMap(([first, ...others]) => {
    const [cause, ...advice] = findingLines(first!)
    if (others.length > 0) return [`${cause} (and ${others.length} more of this kind)`]
    return [cause!, ...(hasRoom ? advice : [])]
  })
  const hidden = Array.from(
    Map.groupBy(kinds.slice(shown.length).flat(), ({ code }) => code),
    ([code, same]) => `${code} (${same.length})`,
  )
  if (hidden.length > 0) lines.push(`not shown: ${hidden.join(', ')}`)
  if (!hasRoom || shown.length < notices.length)
    lines.push('To see every notice with its advice, add --all.')
  return lines
}

function nodeLines({ nodes, daemons }: Report, showsAll: boolean): string[] {
  const working = nodes.filter(
    ({ health, replication }) => health === 'OK' && (replication ?? 'open') === 'open',
  )
  const hidden = new Set(showsAll ? [] : working.slice(MAX_NODES))
  const table = nodeTable(
    nodes.filter((node) => !hidden.has(node)),
    daemons.length === 0,
  )
  return hidden.size === 0
    ? table
    : [...table, `and ${counted(hidden.size, 'more working node')}; --all lists them`]
}

function daemonRow(daemon: CheckedDaemon): string[] {
  const { name, health, host, pid = '-', restarts } = daemon
  return [
    name,
    health,
    addressesOf(host, daemon),
    `pid ${pid}`,
    restarts ? `restarts ${restarts}` : '',
  ]
}

/** @param showsHealth false if the list of processes has it. */
function nodeTable(nodes: readonly NodeStatus[], showsHealth: boolean): string[] {
  const rows = nodes.map(
    ({ address, health, upMs, clockAheadMs: ms, diskFreeBytes, replication }) => [
      address,
      health,
      upMs === null ? '-' : formatDuration(Math.round(upMs / 1_000) * 1_000),
      ms === null ? '-' : clockText(ms),
      diskFreeBytes === null ? '-' : formatSize(diskFreeBytes),
      replication === 'stating' ? 'copying' : (replication ?? '-'),
    ],
  )
  const table = [['NODE', 'HEALTH', 'UP', 'CLOCK', 'DISK-FREE', 'REPLICATION'], ...rows]
  return alignColumns(showsHealth ? table : table.map((row) => row.toSpliced(1, 1)))
}

function clockText(ms: number): string {
  const tenths = Math.round(ms / 100)
  return `${tenths < 0 ? '-' : '+'}${(Math.abs(tenths) / 10).toFixed(1)}s`
}

function natsLine(nats: NatsStatus): string {
  const { availableServers, unavailableServers, isWritable } = nats
  // A node takes a few seconds to notice that its writes have stopped.
  if (isWritable && availableServers === null && unavailableServers.length === 0)
    return 'NATS: writable a moment ago, but it has not said which servers are available'
  const writable = (availableServers ?? 3) < 2 ? 'not writable for every stream' : 'writable'
  const parts = [
    isWritable ? writable : 'not writable for every node',
    ...(availableServers === null
      ? []
      : [`${availableServers} of 3 servers available${doubtOf(nats)}`]),
    ...(unavailableServers.length === 0 ? [] : [`missing ${unavailableServers.join(', ')}`]),
  ]
  return `NATS: ${parts.join(', ')}`
}

/**
 * The count comes from the nodes' polls, which lag a loss by many seconds. The report's own tests
 * are newer, but cannot correct the count: a server that no node reaches may still replicate.
 */
function doubtOf({ availableServers, ageMs, isUnconfirmed, unreachedServers }: NatsStatus): string {
  const when = ageMs === null ? ' at the last poll' : ` ${agoText(ageMs)}`
  if (unreachedServers.length > 3 - (availableServers ?? 0))
    return `${when}, but no node reaches ${listed(unreachedServers)} now`
  return isUnconfirmed && availableServers === 3
    ? `${when}, but NATS does not confirm that now`
    : ''
}

function agoText(ms: number): string {
  return `${formatDuration(Math.ceil(ms / 1_000) * 1_000)} ago`
}

function serverTable({ servers }: NatsStatus): string[] {
  const unknown = 'not checked'
  const rows = servers.map(({ name, version, isSynced, storageFreeBytes, ageMs }) => [
    name,
    version ?? unknown,
    isSynced === null ? unknown : isSynced ? 'yes' : 'no',
    storageFreeBytes === null ? unknown : formatSize(storageFreeBytes),
    ageMs === null ? '-' : agoText(ageMs),
  ])
  return alignColumns([['SERVER', 'VERSION', 'SYNCS', 'STORAGE-FREE', 'CHECKED'], ...rows])
}

/** For the topics with one partition. */
function leaderLines(topics: readonly PartitionStatus[], showsAll: boolean): string[] {
  if (topics.length === 0) return []
  if (!showsAll) return [`leaders of ${counted(topics.length, 'topic')}: ${leadersText(topics)}`]
  const rows = topics.map(({ topic, leader }) => [topic, leader ?? 'none'])
  return alignColumns([['TOPIC', 'LEADER'], ...rows])
}

function leaderTable(partitions: readonly PartitionStatus[], showsAll: boolean): string[] {
  const topics = [...new Set(partitions.map(({ topic }) => topic))]
  const rows =
    !showsAll && topics.length > MAX_TOPICS
      ? [leaderRow(counted(topics.length, 'topic'), partitions)]
      : topics.map((name) =>
          leaderRow(
            name,
            partitions.filter(({ topic }) => topic === name),
          ),
        )
  return alignColumns([['TOPIC', 'PARTITIONS', 'LEADERS'], ...rows])
}

export function stopLine({ ok, reasons, caveats }: OkToStop, maxReasons: number): string {
  const details = ok ? caveats.join('; ') : shortened(reasons, maxReasons)
  return `ok to stop one machine: ${ok ? 'yes' : 'no'}${details && ` (${details})`}`
}

/** Scripts may search for the word "healthy", so no other verdict contains it. */
function verdictLine(report: Report, maxReasons: number): string {
  const { healthy, findings, nodes, nats, missing, unchecked, ongoing } = report
  const counts = ['error', 'warning', 'notice'].flatMap((level) => {
    const { length } = findings.filter((one) => one.level === level)
    return length === 0 ? [] : [counted(length, level)]
  })
  if (healthy) return ['healthy', ...counts].join(', ')
  const answered = nodes.filter(({ upMs }) => upMs !== null)
  const isWritable = nats !== null && nats.isWritable && (nats.availableServers ?? 0) >= 2
  return [
    [...(findings.some(isSerious) ? [] : ['no errors or warnings']), ...counts].join(', '),
    `${counted(answered.length, 'node')} answered${isWritable ? ', NATS is writable' : ''}`,
    ...(missing.length === 0 ? [] : [`missing: ${listed(missing)}`]),
    ...(ongoing.length === 0 ? [] : [`ongoing: ${listed(ongoing)}`]),
    ...(unchecked.length === 0 ? [] : [`not checked: ${shortened(unchecked, maxReasons)}`]),
  ].join('; ')
}

function shortened(parts: readonly string[], max: number): string {
  const rest = parts.length > max ? [`and ${parts.length - max} more`] : []
  return [...parts.slice(0, max), ...rest].join('; ')
}

function leadersText(some: readonly PartitionStatus[]): string {
  const led = Map.groupBy(some, ({ leader }) => leader ?? 'none')
  return [...led.keys()]
    .toSorted()
    .map((leader) => `${leader} (${led.get(leader)!.length})`)
    .join(', ')
}

function leaderRow(name: string, some: readonly PartitionStatus[]): string[] {
  const retired = some.filter((one) => one.retired).length
  const count = `${some.length - retired}${retired > 0 ? ` + ${retired} retired` : ''}`
  return [name, count, leadersText(some)]
}
