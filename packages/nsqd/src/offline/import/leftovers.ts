// What a data path holds that nsqd will not serve. It is read from the files each time, so it is
// reported until it has been dealt with, whatever became of the run that caused it.

import fs from 'node:fs'
import path from 'node:path'

import { decodeState, FRESH_STATE, readCheckpoint, readState, TopicFolder } from '@tsq/broker'
import { exists } from '@tsq/daemon'

import { NodeFiles } from '../../system/node-files.ts'
import { REPLACED_PREFIX } from './earlier-import.ts'
import { HOW_TO_SEPARATE } from './import-data-path.ts'
import { takeFingerprints, writtenSince } from './nsq/fingerprints.ts'
import { flockHolder } from './nsq/flock.ts'
import { findQueues, hasNsqFiles, listSome, METADATA_FILE, unreadNames } from './nsq/queue-files.ts'
import { planImport, type TopicPlan } from './plan.ts'
import { importState, metadataTimeOf, newerFiles, readMarker, topicFolderOf } from './records.ts'

/** A message for each directory to which an earlier import was moved. */
export function describeReplaced(dataPath: string): string[] {
  if (!fs.existsSync(dataPath) || !fs.statSync(dataPath).isDirectory()) return []
  return fs
    .readdirSync(dataPath)
    .filter((name) => name.startsWith(REPLACED_PREFIX))
    .map(
      (name) =>
        `${path.join(dataPath, name)} holds an earlier import, which nsqd does not deliver. If NSQ has lost or skipped messages since, drain it with a second nsqd, which also repeats the others. Otherwise delete it`,
    )
}

/** A message for each thing that NSQ has, or may have, and tsq lacks. For a data path that needs no import. */
export function describeUnimported(dataPath: string): string[] {
  try {
    // NSQ writes nsqd.dat when it starts. Testing the lock takes a process, which other data paths are spared.
    const holder = hasNsqFiles(dataPath) ? flockHolder(dataPath) : undefined
    if (holder !== undefined) {
      const who = holder === 'unknown' ? 'another process' : `process ${holder}`
      return [
        `${dataPath} is locked by ${who}. If that is NSQ's nsqd, tsq lacks its messages: do not delete this directory. ${HOW_TO_SEPARATE}`,
      ]
    }
    if (importState(dataPath) === 'nothing') return []
    const doubtful = doubtfulFiles(dataPath)
    const problems = doubtful.length > 0 ? [describeDoubt(doubtful)] : []
    return [...problems, ...compareWithNsq(dataPath)].map((text) => `${dataPath} ${text}`)
  } catch (error) {
    // A data path whose import has recorded no hashes must open, even if NSQ's files cannot be read.
    return [
      `${dataPath} has files of NSQ that cannot be compared with their import: ${(error as Error).message}`,
    ]
  }
}

/** The files with unread messages, if NSQ may have run since an import that has left no fingerprints. */
export function doubtfulFiles(dataPath: string): string[] {
  if (importState(dataPath) !== 'changed' || readMarker(dataPath)?.files !== undefined) return []
  return findQueues(dataPath).queues.flatMap(({ files }) => unreadNames(files))
}

/** Continues a sentence that begins with the data path. */
export function describeDoubt(files: readonly string[]): string {
  return `was copied or used by NSQ after its import, so tsq may lack messages in ${listSome(files)}. If NSQ has not run and consumers have received the imported backlog, delete those files. Otherwise they must be delivered separately. ${HOW_TO_SEPARATE}`
}

/** Each result continues a sentence that begins with the data path. */
function compareWithNsq(dataPath: string): string[] {
  const { topics, files, metadataTimeMs, leftOut = [] } = readMarker(dataPath) ?? {}
  if (topics === undefined) return []
  const hasNewMetadata =
    files === undefined
      ? metadataTimeMs !== metadataTimeOf(dataPath)
      : writtenSince(files, takeFingerprints(dataPath, files)).includes(METADATA_FILE)
  // These appear while nsqd runs, if NSQ was running beside it.
  const newer = files === undefined ? [] : newerFiles(dataPath, files)
  if (!hasNewMetadata && newer.length === 0 && leftOut.length === 0) return []
  const plan = planImport(dataPath, false)
  const imported = new Set(topics.map(({ name }) => name))
  const all = [...plan.topics.values()]
  const skipped = all.filter(({ name }) => !imported.has(name))
  const ofSkipped = skipped
    .flatMap(({ queues }) => queues)
    .flatMap((queue) => unreadNames(queue.files))
  const stranded = [...new Set([...newer, ...ofSkipped])]
  const problems: string[] = []
  if (stranded.length > 0) {
    problems.push(
      `has messages of NSQ that were not imported, in ${listSome(stranded)}. ${HOW_TO_SEPARATE}`,
    )
  }
  if (!(METADATA_FILE in plan.files)) return problems
  const requests = (hasNewMetadata ? all : skipped).flatMap((topic) =>
    requestsToMatch(dataPath, topic),
  )
  if (requests.length > 0) {
    problems.push(
      `has channels or pauses in NSQ's ${METADATA_FILE} that differ from tsq's, and a missing channel gets no messages. To keep tsq's, rename that file. To take over NSQ's, POST to this nsqd: ${requests.join(' ')}`,
    )
  }
  return problems
}

/** The HTTP requests that would give tsq's topic the channels and pauses that it has in NSQ. */
function requestsToMatch(dataPath: string, topic: TopicPlan): string[] {
  const files = new NodeFiles()
  const folder = topicFolderOf(dataPath, topic.name)
  const state = decodeState(readState(files, folder)) ?? FRESH_STATE
  const channels = new Map(
    new TopicFolder(files, folder, topic.name, 0, state, false).readChannels(),
  )
  const requests = exists(folder) ? [] : [`/topic/create?topic=${topic.name}`]
  if (topic.isPaused !== state.isPaused) {
    requests.push(`/topic/${topic.isPaused ? 'pause' : 'unpause'}?topic=${topic.name}`)
  }
  for (const { name, isPaused } of topic.channels) {
    const query = `topic=${topic.name}&channel=${name}`
    if (!channels.has(name)) requests.push(`/channel/create?${query}`)
    const content = channels.get(name)
    const isPausedInTsq = content !== undefined && readCheckpoint(content)?.isPaused === true
    if (isPaused !== isPausedInTsq)
      requests.push(`/channel/${isPaused ? 'pause' : 'unpause'}?${query}`)
  }
  return requests
}
