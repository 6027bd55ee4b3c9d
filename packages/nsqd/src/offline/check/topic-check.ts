import path from 'node:path'

import {
  readCheckpoint,
  type SavedChannel,
  decodeState,
  DRAFT_SUFFIX,
  FRESH_STATE,
  Holes,
  isCompacted,
  isSuperseded,
  type LogFiles,
  NewerFormat,
  parseSegmentName,
  readState,
  RefusedRanges,
  Segment,
  SETTINGS_FILE,
  STATE_FILE,
  TopicFolder,
  TopicRules,
  TopicSettings,
  type TopicState,
  unfinishedIn,
} from '@tsq/broker'
import type { TopicName } from '@tsq/protocol'
import { isMissing } from '@tsq/protocol/system-errors'

import { Ranges } from './ranges.ts'
import type { ChannelReport, Finding, TopicReport } from './report.ts'
import { checkSegment, type SegmentReport } from './segment-check.ts'
import { findShortSegments } from './short-segments.ts'

const LEFT_BY_COMPACTION =
  'is left over from an interrupted compaction: on startup, nsqd removes it'

/** Checks the folder of one topic, file by file, without changing anything. */
export class TopicCheck {
  readonly name: TopicName
  readonly findings: Finding[] = []
  /** The removed or truncated segments that had unfinished messages. */
  readonly losses: Finding[] = []
  /** The messages that are unfinished, or may be. */
  readonly backlog: Finding[] = []
  /** Known once {@link run} has ended. */
  isPartitioned = false
  readonly #files: LogFiles
  readonly #folder: string
  readonly #isDeep: boolean
  readonly #wasKilled: boolean
  readonly #present = new Ranges()
  readonly #holes = new Holes()
  /** After a kill, a checkpoint may still list messages in these ranges that were finished and compacted away. */
  readonly #compacted = new Holes()
  readonly #reports: SegmentReport[] = []
  readonly #checkpoints: SavedChannel[] = []

  /**
   * @param how `isDeep`: read and check everything, not only headers and indexes.
   *   `isMarkedRunning`: the last nsqd was killed, so a log may end in the middle of a write.
   */
  constructor(
    files: LogFiles,
    folder: string,
    name: TopicName,
    how: { readonly isDeep: boolean; readonly isMarkedRunning: boolean },
  ) {
    this.#files = files
    this.#folder = folder
    this.name = name
    this.#isDeep = how.isDeep
    this.#wasKilled = how.isMarkedRunning
  }

  /** Yields the size of each segment after checking it. */
  *run(): Generator<number, TopicReport> {
    const state = this.#readState()
    this.#checkSettings()
    const { isPaused, holes, idPrefixes } = state ?? FRESH_STATE
    for (const [from, to] of holes) this.#holes.add(from, to)
    const firsts = this.#listSegments()
    for (const [i, first] of firsts.entries()) {
      const segment = new Segment(this.#folder, first)
      const report = this.#read(segment, idPrefixes, firsts[i + 1])
      if (report === undefined) continue
      this.#addFindings(report, i === firsts.length - 1)
      this.#reports.push(report)
      yield report.bytes
    }
    if (state?.version === FRESH_STATE.version && this.#reports.some((one) => one.hasHeaders)) {
      this.#problem(STATE_FILE, 'declares format 1, but the log has messages with headers')
    }
    const channels = this.#checkChannels(state ?? FRESH_STATE)
    this.#checkShortSegments(state ?? FRESH_STATE)
    this.#findBacklog(channels, state ?? FRESH_STATE)
    const last = this.#reports.at(-1)
    return {
      name: this.name,
      isPaused,
      segments: this.#reports.length,
      bytes: sum(this.#reports, ({ bytes }) => bytes),
      messages: this.#present.count,
      deferredBatches: sum(this.#reports, ({ deferredBatches }) => deferredBatches),
      firstSequence: this.#reports[0]?.firstSequence ?? 0,
      endSequence: last?.endSequence ?? 0,
      channels,
    }
  }

  /** Undefined for a segment that is no longer part of the log. @param next where the next segment begins. */
  #read(
    segment: Segment,
    idPrefixes: readonly number[],
    next: number | undefined,
  ): SegmentReport | undefined {
    const files = this.#files
    const previous = this.#reports.at(-1)
    try {
      if (previous !== undefined && isSuperseded(files, segment.firstSequence, previous)) {
        this.#note(path.basename(segment.file), LEFT_BY_COMPACTION)
        return undefined
      }
      const report = checkSegment(files, segment, this.#present, idPrefixes, this.#isDeep)
      if (this.#wasKilled && report.damages.length === 0 && isCompacted(files, segment.file)) {
        this.#compacted.add(segment.firstSequence, Math.max(report.endSequence, next ?? 0))
      }
      return report
    } catch (error) {
      // A running nsqd has deleted it since the folder was listed.
      if (!this.#isDeep && isMissing(error)) return undefined
      throw error
    }
  }

  #readState(): TopicState | undefined {
    return this.#unlessNewer(STATE_FILE, () => {
      const content = readState(this.#files, this.#folder)
      const state = decodeState(content)
      const text = content === undefined ? 'is missing' : 'is damaged'
      if (state === undefined) this.#problem(STATE_FILE, text, 'leaves the topic unpaused')
      return state
    })
  }

  #checkSettings(): void {
    const content = this.#files.readWhole(path.join(this.#folder, SETTINGS_FILE))
    this.#unlessNewer(SETTINGS_FILE, () => {
      const rules = new TopicRules([], { maxReqTimeoutMs: Infinity })
      const { isDamaged, isPartitioned, ignored } = new TopicSettings(this.name, rules, content)
      this.isPartitioned = isPartitioned
      if (isDamaged)
        this.#problem(
          SETTINGS_FILE,
          'is damaged',
          'discards nothing from this topic until retain_for is set again',
        )
      for (const text of ignored) this.#note(SETTINGS_FILE, `has an ignored setting: ${text}`)
    })
  }

  #unlessNewer<T>(file: string, read: () => T): T | undefined {
    try {
      return read()
    } catch (error) {
      if (!(error instanceof NewerFormat)) throw error
      this.#problem(file, error.text, 'exits with an error')
      return undefined
    }
  }

  #listSegments(): number[] {
    const names = this.#files.list(this.#folder)
    const firsts: number[] = []
    for (const name of names) {
      const first = parseSegmentName(name)
      if (first !== undefined) firsts.push(first)
      else if (name.endsWith(DRAFT_SUFFIX)) this.#note(name, LEFT_BY_COMPACTION)
      else if (name.endsWith('.index') && !names.includes(name.replace(/index$/, 'log'))) {
        this.#note(name, 'has no matching segment')
      }
    }
    return firsts.toSorted((a, b) => a - b)
  }

  #addFindings(report: SegmentReport, isLast: boolean): void {
    const name = path.basename(report.file)
    const previous = this.#reports.at(-1)
    if (report.bytes === 0) this.#note(name, 'is empty: on startup, nsqd removes it')
    if (previous !== undefined && report.firstSequence < previous.endSequence) {
      this.#problem(
        name,
        `begins at message ${report.firstSequence}, overlapping the previous segment`,
      )
    }
    for (const { fromByte, toByte, isTail } of report.damages) {
      const range = `bytes ${fromByte}-${toByte} contain no valid batch`
      const isCut = isTail && isLast
      if (isCut && this.#wasKilled) this.#note(name, `${range}: on startup, nsqd truncates them`)
      else if (isCut) this.#problem(name, range, 'truncates them')
      else this.#problem(name, range, 'skips them and leaves them in the file')
    }
    const { bytes, indexedBytes = 0 } = report
    if (!isLast && indexedBytes > bytes) {
      this.#problem(
        name,
        `lacks bytes ${bytes}-${indexedBytes}, which its index lists`,
        'skips them',
      )
    }
    for (const problem of report.invalidBatches) this.#problem(name, problem)
    if (report.isIndexValid === false) {
      this.#problem(name.replace(/log$/, 'index'), 'does not match its segment')
    }
  }

  #findBacklog(channels: readonly ChannelReport[], { releasedSequence }: TopicState): void {
    for (const { name, owed } of channels) {
      if (owed > 0) this.#addBacklog(`has ${owed} unfinished messages in channel ${name}`)
    }
    if (channels.length > 0) return
    const waiting = this.#present.countFrom(releasedSequence) - this.#holesFrom(releasedSequence)
    if (waiting > 0) this.#addBacklog(`has ${waiting} messages and no channel`)
  }

  #addBacklog(text: string): void {
    this.backlog.push({ severity: 'problem', where: `topics/${path.basename(this.#folder)}`, text })
  }

  #checkShortSegments(state: TopicState): void {
    const refused = new RefusedRanges(this.#files, this.#folder, this.#files.list(this.#folder))
    for (const segment of findShortSegments(this.#files, this.#folder)) {
      const { file, firstSequence: first } = segment
      // A power cut can leave the index of a segment that compaction has merged into an earlier one.
      if (this.#reports.some((one) => one.firstSequence < first && first < one.endSequence))
        continue
      let lost = 0
      for (const [from, to] of unfinishedIn(segment, this.#checkpoints, state)) {
        for (let at = from; at < to; at++) {
          if (!this.#present.has(at) && refused.countIn(at, at + 1) === 0) lost += 1
        }
      }
      if (lost === 0) continue
      const where = this.#pathOf(path.basename(file))
      const harm = this.#reports.some((one) => one.file === file) ? 'truncated' : 'missing'
      const doubt = this.#wasKilled ? ', unless they were finished after the last checkpoint' : ''
      const text = `is ${harm}: ${lost} unfinished messages are lost${doubt}`
      const loss: Finding = { severity: 'problem', where, text }
      this.losses.push(loss)
      const isReported = this.findings.some(
        (one) => one.severity === 'problem' && one.where === where,
      )
      if (!isReported) this.findings.push(loss)
    }
  }

  #checkChannels(state: TopicState): ChannelReport[] {
    const folder = new TopicFolder(this.#files, this.#folder, this.name, 0, state, false)
    const channels: ChannelReport[] = []
    for (const [name, content] of folder.readChannels()) {
      const checkpoint = content && readCheckpoint(content)
      if (checkpoint === undefined) {
        const text = content === undefined ? 'has no checkpoint' : 'has a damaged checkpoint'
        this.#problem(`channel ${name}`, text, 'restarts it at the oldest message')
        const owed = this.#present.count
        channels.push({ name, isPaused: false, owed, deferred: 0, cursor: 0 })
      } else {
        if (checkpoint.hasDamagedChanges) {
          this.#problem(
            `channel ${name}`,
            'has damaged changes in its checkpoint',
            'resumes it from an earlier state',
          )
        }
        this.#checkpoints.push(checkpoint)
        channels.push(this.#checkChannel(name, checkpoint))
      }
    }
    return channels.toSorted((a, b) => (a.name < b.name ? -1 : 1))
  }

  #checkChannel(name: string, saved: SavedChannel): ChannelReport {
    const { cursor, isPaused } = saved
    let behind = 0
    let missing = 0
    let deferred = 0
    const count = (sequence: number, dueMs: number): void => {
      const isPresent = this.#present.has(sequence)
      const isGone = Math.max(this.#holes.skip(sequence), this.#compacted.skip(sequence)) > sequence
      if (!isPresent && !isGone) missing += 1
      // Deferred messages after the cursor are already included in the count of messages there.
      if (isPresent && sequence < cursor) behind += 1
      if (dueMs > 0) deferred += 1
    }
    saved.forEach(count)
    for (const [from, to] of saved.held.ranges()) for (let at = from; at < to; at++) count(at, 0)
    if (missing > 0) {
      this.#problem(
        `channel ${name}`,
        `has ${missing} pending messages that are missing from the log`,
      )
    }
    const ahead = this.#present.countFrom(cursor) - this.#holesFrom(cursor)
    return { name, isPaused, owed: ahead + behind, deferred, cursor }
  }

  /** Counts the messages at or after the cursor that an operator deleted. */
  #holesFrom(cursor: number): number {
    let count = 0
    for (const [from, to] of this.#holes.ranges()) {
      count += this.#present.countFrom(Math.max(from, cursor), to)
    }
    return count
  }

  #problem(where: string, text: string, atStartup?: string): void {
    const does = atStartup === undefined ? '' : `: on startup, nsqd ${atStartup}`
    this.findings.push({ severity: 'problem', where: this.#pathOf(where), text: text + does })
  }

  #note(where: string, text: string): void {
    this.findings.push({ severity: 'note', where: this.#pathOf(where), text })
  }

  #pathOf(where: string): string {
    return `topics/${path.basename(this.#folder)}/${where}`
  }
}

function sum<T>(items: readonly T[], value: (item: T) => number): number {
  return items.reduce((total, item) => total + value(item), 0)
}
