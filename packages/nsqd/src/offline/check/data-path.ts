import fs from 'node:fs'
import path from 'node:path'
import { setImmediate } from 'node:timers/promises'

import { decodeName, DELETING_PREFIX, CREATING_PREFIX, parseSegmentName } from '@tsq/broker'
import type { OnProgress } from '@tsq/cluster'
import { lockDataPathForReading, StartupError } from '@tsq/daemon'
import { isRecordTopic, parseTopicName } from '@tsq/protocol'

import { importState } from '../import/records.ts'
import { hasNsqFiles, METADATA_FILE } from '../import/nsq/queue-files.ts'
import { isMarkedDrained } from '../../system/drained-mark.ts'
import { NodeFiles } from '../../system/node-files.ts'
import { whyNoDataPath } from '../no-data-path.ts'
import { findOtherBacklogs } from './other-backlogs.ts'
import type { DataPathReport, Finding, TopicReport } from './report.ts'
import { TopicCheck } from './topic-check.ts'

/**
 * Reads and checks everything under a data path, changing nothing.
 *
 * @throws {DataPathError} while an nsqd uses it.
 */
export async function checkDataPath(
  dataPath: string,
  onProgress?: OnProgress,
): Promise<DataPathReport> {
  await using lock = await lockDataPathForReading(dataPath)
  return await inspect(lock.path, 'deep', onProgress)
}

/** Like {@link checkDataPath}, but unfinished messages are problems too, and so is whatever may hold some. */
export async function checkDrained(
  dataPath: string,
  onProgress?: OnProgress,
): Promise<DataPathReport> {
  await using lock = await lockDataPathForReading(dataPath)
  return await inspect(lock.path, 'drained', onProgress)
}

/** Describes a data path by reading only indexes and headers. An nsqd may be using it. */
export async function describeDataPath(
  dataPath: string,
  onProgress?: OnProgress,
): Promise<DataPathReport> {
  if (!fs.existsSync(dataPath)) throw new StartupError(`${dataPath} does not exist`)
  return await inspect(path.resolve(dataPath), 'shallow', onProgress)
}

async function inspect(
  dataPath: string,
  mode: 'shallow' | 'deep' | 'drained',
  onProgress: OnProgress | undefined,
): Promise<DataPathReport> {
  const isDeep = mode !== 'shallow'
  const files = new NodeFiles()
  const root = path.join(dataPath, 'topics')
  if (!fs.existsSync(root) && !hasNsqFiles(dataPath)) {
    throw new StartupError(whyNoDataPath(dataPath))
  }
  const findings: Finding[] = []
  const isMarkedRunning = files.readWhole(path.join(root, '.running')) !== undefined
  if (isDeep && isMarkedRunning) {
    const text = 'shows an unclean shutdown: on startup, nsqd skips ahead in sequence numbers'
    findings.push({ severity: 'note', where: 'topics/.running', text })
  }
  const state = isDeep ? importState(dataPath) : undefined
  if (state === 'changed') {
    const text = 'or the queue files have changed since their import: run "tsq import"'
    findings.push({ severity: 'note', where: METADATA_FILE, text })
  }
  if (state === 'wanted') {
    const text = 'and the queue files are from NSQ: on startup, nsqd imports them'
    findings.push({ severity: 'note', where: METADATA_FILE, text })
  }
  const folders = files.list(root).toSorted()
  const totalBytes = segmentBytes(root, folders)
  const topics: TopicReport[] = []
  let doneBytes = 0
  for (const entry of folders) {
    if (entry.startsWith('.')) continue
    const where = `topics/${entry}`
    if (entry.startsWith(CREATING_PREFIX) || entry.startsWith(DELETING_PREFIX)) {
      findings.push({
        severity: 'note',
        where,
        text: 'is left over from an interrupted create or delete: on startup, nsqd removes it',
      })
      continue
    }
    const name = parseTopicName(decodeName(entry))
    if (name === undefined) {
      findings.push({ severity: 'note', where, text: 'is not a topic: nsqd ignores it' })
      continue
    }
    const check = new TopicCheck(files, path.join(root, entry), name, { isDeep, isMarkedRunning })
    const steps = check.run()
    let step = steps.next()
    while (step.done !== true) {
      doneBytes += step.value
      onProgress?.({ topic: name, doneBytes, totalBytes })
      // Lets the lock answer other processes that ask whether the data path is in use.
      await setImmediate()
      step = steps.next()
    }
    topics.push(step.value)
    findings.push(...check.findings)
    if (mode !== 'drained') continue
    if (check.isPartitioned) findings.push(partitionsFinding(dataPath, where))
    if (!isRecordTopic(name)) findings.push(...check.backlog)
    else if (check.backlog.length > 0)
      findings.push({ severity: 'note', where, text: 'has records of finished messages' })
  }
  if (mode === 'drained') findings.push(...findOtherBacklogs(files, dataPath))
  return {
    dataPath,
    topics,
    findings,
    isMarkedRunning,
    bytes: topics.reduce((sum, { bytes }) => sum + bytes, 0),
    messages: topics.reduce((sum, { messages }) => sum + messages, 0),
  }
}

function partitionsFinding(dataPath: string, where: string): Finding {
  if (isMarkedDrained(dataPath))
    return { severity: 'note', where, text: 'is partitioned: the drain has left it to the cluster' }
  const text =
    'is partitioned, and no complete drain has handed its partitions over: run "tsq drain"'
  return { severity: 'problem', where, text }
}

function segmentBytes(root: string, folders: readonly string[]): number {
  let bytes = 0
  for (const entry of folders) {
    if (entry.startsWith('.')) continue
    for (const name of new NodeFiles().list(path.join(root, entry))) {
      if (parseSegmentName(name) === undefined) continue
      bytes += fs.statSync(path.join(root, entry, name), { throwIfNoEntry: false })?.size ?? 0
    }
  }
  return bytes
}
