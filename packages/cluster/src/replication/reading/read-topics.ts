// Writes the topics that were read from a stream to a data path.

import path from 'node:path'

import {
  decodeName,
  decodeState,
  encodeName,
  type LogFiles,
  readCheckpoint,
  type SavedChannel,
  type TimeSlicer,
  readState,
  TopicFolder,
} from '@tsq/broker'
import { parseTopicName, type TopicName } from '@tsq/protocol'

import type { Contents, TopicContents } from './contents.ts'
import type { RestoredTopics } from './restored-topics.ts'

/** Creates a folder with all topics. */
export async function makeTopics(
  root: string,
  { topics }: Contents,
  restored: RestoredTopics,
  { files, role }: { readonly files: LogFiles; readonly role?: 'shard' },
  slicer: TimeSlicer,
): Promise<void> {
  files.makeFolder(root)
  for (const [name, epoch] of epochsByName(topics)) {
    const { state, settings } = topics.get(epoch)!
    const log = restored.log(epoch)
    await log.join(slicer)
    log.discard()
    const folder = new TopicFolder(files, log.folder, name, epoch, state!, false)
    folder.isRebuilt = role === 'shard'
    folder.writeState(state!)
    if (settings !== undefined) folder.writeSettings(settings)
    for (const [channel, checkpoint] of checkpointFiles(topics.get(epoch))) {
      await slicer.run(folder.writeChannelInSteps(channel, [checkpoint], false))
      await slicer.pauseIfDue()
    }
    files.rename(log.folder, path.join(root, encodeName(name)))
  }
}

/** Each channel's checkpoint with its changes. */
export function* checkpointFiles(topic: TopicContents | undefined): Iterable<[string, Buffer]> {
  for (const [channel, checkpoint] of topic?.channels ?? []) {
    const changes = topic!.changes.get(channel)
    yield [channel, changes === undefined ? checkpoint : Buffer.concat([checkpoint, ...changes])]
  }
}

/**
 * The epoch of the newest topic of each name. An older topic of the same name was deleted, although
 * the stream does not record that yet.
 */
export function epochsByName(topics: Contents['topics']): Map<TopicName, number> {
  const epochs = new Map<TopicName, number>()
  for (const [epoch, { state }] of topics) {
    const name = state && parseTopicName(state.name)
    if (name !== undefined && epoch > (epochs.get(name) ?? 0)) epochs.set(name, epoch)
  }
  return epochs
}

/**
 * Adds the messages that the local logs lack, and replaces checkpoints with later ones.
 *
 * The local disk is authoritative for topics, channels and settings, because it syncs them before they are replicated.
 *
 * @returns the problems found in the logs.
 */
export async function completeTopics(
  root: string,
  { topics }: Contents,
  restored: RestoredTopics,
  files: LogFiles,
  slicer: TimeSlicer,
): Promise<string[]> {
  const notes: string[] = []
  for (const folder of foldersIn(root, files)) {
    if (restored.has(folder.epoch)) {
      const found = await restored.log(folder.epoch).moveInto(folder.path, slicer)
      notes.push(...found.map((text) => `TOPIC(${folder.name}): ${text}`))
    }
    const known = folder.readChannels()
    for (const [channel, checkpoint] of checkpointFiles(topics.get(folder.epoch))) {
      if (!known.has(channel) || !isLater(checkpoint, known.get(channel))) continue
      await slicer.run(folder.writeChannelInSteps(channel, [checkpoint], true))
      await slicer.pauseIfDue()
    }
  }
  return notes
}

function foldersIn(root: string, files: LogFiles): TopicFolder[] {
  const folders: TopicFolder[] = []
  for (const entry of files.list(root)) {
    const name = entry.startsWith('.') ? undefined : parseTopicName(decodeName(entry))
    if (name === undefined) continue
    const folder = path.join(root, entry)
    const state = decodeState(readState(files, folder))
    if (state === undefined) continue
    folders.push(new TopicFolder(files, folder, name, state.epoch, state, true))
  }
  return folders
}

/** Whether a checkpoint was written after the one on disk. */
function isLater(content: Buffer, onDisk: Buffer | undefined): boolean {
  const checkpoint = readCheckpoint(content)
  const known = onDisk && readCheckpoint(onDisk)
  if (checkpoint === undefined || known === undefined) return checkpoint !== undefined
  // The channel was recreated or moved, which reaches the disk before the stream.
  if (checkpoint.epoch !== known.epoch) return false
  const steps = [
    checkpoint.cursor - known.cursor,
    checkpoint.absorbed - known.absorbed,
    countUnsettled(known) - countUnsettled(checkpoint),
    checkpoint.dropped.count - known.dropped.count,
  ]
  return (steps.find((step) => step !== 0) ?? 0) > 0
}

function countUnsettled(saved: SavedChannel): number {
  let count = saved.held.count
  saved.forEach(() => (count += 1))
  return count
}
