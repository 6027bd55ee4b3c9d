// Findings about single nodes: their disks, clocks and losses.

import { formatSize, isRecordTopic } from '@tsq/protocol'

import { diskAdvice, lacksInodes, PER_FILE_CODES } from './disk-advice.ts'
import {
  countText,
  type Details,
  finding,
  type Finding,
  listed,
  nodeLink,
  waitText,
} from './finding.ts'
import type { NodeReport } from './report.ts'
import { ampleBytes, isAlmostFull, isOutOfSpace } from './resources.ts'
import { diskSpaceAdvice } from './space.ts'
import type { FindingCode } from './table.ts'

/** As in the alert rules. */
const MAX_CLOCK_DIFFERENCE_MS = 2_000
/** A disk that is merely busy answers sooner. */
const MAX_STALL_MS = 30_000

export interface Unreachable {
  readonly node: string
  readonly kind: 'nsqd' | 'nsqlookupd'
  readonly error: string
  /** Whether the server wants other credentials. */
  readonly isDenied?: boolean
  /** Whether the server accepted the connection, but did not answer. */
  readonly isSilent?: boolean
}

/** The end of an error about a server's certificate: a code of OpenSSL, or `Api`'s text for a wrong name. */
const REJECTED_CERTIFICATE =
  /: (\w*CERT_\w+|\w+_CERT|UNABLE_TO_VERIFY_LEAF_SIGNATURE|the certificate does not match the host name)$/

/**
 * @param witnesses the nodes that it does answer.
 * @param hasGossip whether the nodes answer discovery themselves, so that there may be no nsqlookupd.
 */
export function unreachableFinding(
  server: Unreachable,
  witnesses: readonly string[] = [],
  hasGossip = false,
): Finding {
  const { node, kind, error, isDenied = false, isSilent = false } = server
  const common = {
    cause: `${kind === 'nsqlookupd' && hasGossip ? 'discovery at' : kind} ${node} can't be read: ${error}`,
    link: kind === 'nsqd' ? nodeLink(node) : undefined,
  }
  if (isDenied) return finding('UNAUTHORIZED', { ...common, advice: 'secret' })
  if (REJECTED_CERTIFICATE.test(error))
    return finding('UNREACHABLE', { ...common, advice: 'certificate' })
  if (witnesses.length > 0)
    return finding('UNREACHABLE', { ...common, advice: 'elsewhere', witnesses: listed(witnesses) })
  // With gossip, it is an nsqd that serves discovery.
  const disk = kind === 'nsqd' || hasGossip ? 'a hung disk or frozen volume, ' : ''
  return finding('UNREACHABLE', { ...common, advice: isSilent ? 'silent' : 'closed', node, disk })
}

/** The messages that the existing consumers will not take. Partitions move to another node. */
function drainBlockers({ topics }: NodeReport): string[] {
  return [...topics.values()].flatMap(({ topic_name: topic, channels, ...one }) => {
    if (one.partitions !== undefined || topic.endsWith('#ephemeral') || isRecordTopic(topic))
      return []
    const pending = channels.filter((channel) => channel.pending > 0)
    if (topic.endsWith('.dead') && pending.length > 0) return [`dead letters in ${topic}`]
    const held = one.paused ? 'is paused' : channels.length === 0 ? 'has no channel' : undefined
    return [
      ...(held && one.depth > 0 ? [`messages in ${topic}, which ${held}`] : []),
      ...pending
        .filter(({ paused }) => paused)
        .map(({ name }) => `messages in the paused channel ${name} of ${topic}`),
    ]
  })
}

export function nodeFindings(report: NodeReport): Finding[] {
  const { address, health, node, replication, flow } = report
  const found: Finding[] = []
  const add = <Code extends FindingCode>(code: Code, details: Details<Code>): void =>
    void found.push({ ...finding(code, details), link: nodeLink(address) })
  const size = node?.disk_size_bytes ?? 0
  const free = node?.disk_free_bytes ?? Infinity
  const isFailing = health !== 'OK' && health !== ''
  const errorCode = node?.disk_error_code ?? ''
  if (isFailing) {
    add('DISK_FAILING', {
      cause: `${address} refuses publishes: ${health.replace(/^NOK - /, '')}.`,
      ...diskAdvice(errorCode, report),
    })
  } else if (node?.disk_read_only === true) {
    add('DISK_FAILING', { cause: `${address} cannot write to its data path.`, advice: 'read_only' })
  } else if (isOutOfSpace(node) || isAlmostFull(free, size)) {
    const isOut = isOutOfSpace(node)
    add('DISK_ALMOST_FULL', {
      level: isOut ? 'warning' : 'notice',
      cause: `${address} has only ${formatSize(free)} of disk space left${isOut ? ', so its next writes may fail' : ''}.`,
      ...diskSpaceAdvice(report, ampleBytes(size)),
    })
  } else if (lacksInodes(node)) {
    add('DISK_FAILING', { cause: `${address} cannot create files.`, advice: 'inodes' })
  }
  const unsaved = (node?.unsaved_files ?? []).filter(
    ({ code }) => !isFailing || code !== errorCode || PER_FILE_CODES.has(code),
  )
  for (const [code, files] of Map.groupBy(unsaved, (file) => file.code)) {
    const names = listed(files.map(({ topic, what }) => `${what} of topic ${topic}`))
    add('STATE_UNSAVED', {
      cause: `${address} cannot save ${names}, so a restart would lose the latest changes and deliver finished messages again: ${files[0]!.error}.`,
      ...diskAdvice(code, report),
    })
  }
  for (const { file, error } of node?.unreadable_segments ?? []) {
    add('SEGMENT_UNREADABLE', {
      cause: `${address} cannot read ${file}, so the channels that need it are waiting: ${error}.`,
      advice: 'repair',
    })
  }
  const stalledMs = node?.disk_stalled_ms ?? 0
  if (stalledMs >= MAX_STALL_MS) {
    add('DISK_STALLED', {
      cause: `The disk of ${address} has not answered a read or sync for ${waitText(stalledMs)}.`,
      advice: 'volume',
    })
  }
  const isLossNamed = flow?.some(({ discards }) =>
    discards?.some(({ reason }) => reason === 'lost'),
  )
  if (node?.lost_message_count && isLossNamed !== true) {
    add('MESSAGES_LOST', {
      cause: `${address} has skipped ${countText(node.lost_message_count)} messages that it could not read from its disk.`,
      advice: 'disk',
    })
  }
  if (node?.truncated_segments !== undefined) {
    add('MESSAGES_LOST', {
      cause: `Another program has truncated or removed ${listed(node.truncated_segments)} on ${address}. Unfinished messages there are lost, unless nsqd still delivers them from memory.`,
      advice: 'disk',
    })
  }
  if (node?.unfinished_restore !== undefined) {
    add('MESSAGES_LOST', {
      cause: `A restore into the data path of ${address} did not finish, so it serves nothing of that backup.`,
      level: 'warning',
      advice: 'restore',
      folder: node.unfinished_restore,
    })
  }
  for (const folder of replication?.stranded_copies ?? []) {
    add('STRANDED_COPY', {
      cause: `A copy of messages that NATS has lost is in ${folder} on ${address}, and is not delivered.`,
      advice: 'deliver',
    })
  }
  for (const folder of replication?.unverified_copies ?? []) {
    add('UNVERIFIED_COPY', {
      cause: `${address} keeps ${folder}, because it cannot verify that NATS has had all its messages.`,
      advice: (replication?.losses?.length ?? 0) > 0 ? 'none' : 'drop',
    })
  }
  if (replication?.shard_error !== undefined) {
    add('SHARD_UNREADABLE', { cause: `${address} ${replication.shard_error}.`, advice: 'space' })
  }
  if (node?.auth_unavailable === true) {
    add('AUTH_UNAVAILABLE', {
      cause: `${address} gets no valid response from its auth servers, so clients cannot log in.`,
      advice: 'servers',
    })
  }
  if (node?.draining === true) {
    const cause = `${address} is draining, and takes no publishes.`
    const what = listed(drainBlockers(report))
    add('DRAINING', what === '' ? { cause, advice: 'consume' } : { cause, advice: 'blocked', what })
  }
  if (replication?.standing_down === true) {
    add('TOMBSTONED', {
      cause: `${address} was tombstoned, and leads no shards for five minutes.`,
      advice: 'stop',
    })
  }
  return found
}

/** Compares the nodes with each other. The reader's own clock cancels out. */
export function clockFindings(nodes: readonly NodeReport[]): Finding[] {
  const clocks = nodes
    .flatMap(({ address, clock }) => (clock === undefined ? [] : [{ address, ...clock }]))
    .toSorted((a, b) => a.aheadMs - b.aheadMs)
  // If two clocks are in the middle, the median is the one that is closer to the reader's clock.
  const [median] = clocks
    .slice(Math.ceil(clocks.length / 2) - 1, Math.floor(clocks.length / 2) + 1)
    .toSorted((a, b) => Math.abs(a.aheadMs) - Math.abs(b.aheadMs))
  const differing = clocks.filter(
    ({ aheadMs, errorMs }) =>
      Math.abs(aheadMs - median!.aheadMs) - errorMs - median!.errorMs > MAX_CLOCK_DIFFERENCE_MS,
  )
  const replicated =
    2 * differing.length < clocks.length
      ? 'Replicated nodes use the time of the majority.'
      : 'No majority of the clocks agrees, so replicated nodes may share the wrong time.'
  return differing.map(({ address, aheadMs }) => {
    const ms = aheadMs - median!.aheadMs
    return finding('CLOCK_DIFFERENCE', {
      cause: `The clock of ${address} is ${waitText(Math.abs(ms))} ${ms > 0 ? 'ahead of' : 'behind'} that of ${median!.address}. ${replicated} On other nodes, timestamps, holds and schedules are off by that much.`,
      advice: 'synchronize',
      link: nodeLink(address),
    })
  })
}
