// Writes the topics that were read from a stream to a data path.

import path from 'node:path'

import {
  decodeName,
  decodeState,
  doAll,
  encodeName,
  type LogFiles,
  readCheckpoint,
  type SavedChannel,
  type Steps,
  type TimeSlicer,
  readState,
  TopicFolder,
} from '@tsq/broker'
import { parseTopicName, type TopicName } from '@tsq/protocol'

import type { Contents, TopicContents } from './contents.ts'
import type { RestoredTopics } from './restored-topics.ts'

interface TopicsContext {
  readonly files: LogFiles
  readonly role?: 'shard'
}

/** The topics of a stream that has been read to its end. They can be written in any order. */
export class ReadTopics {
  readonly #root: string
  readonly #topics: Contents['topics']
  readonly #restored: RestoredTopics
  readonly #context: TopicsContext
  readonly #written = new Set<TopicName>()
  /** By name. */
  readonly epochs: ReadonlyMap<TopicName, number>

  /** @param root the folder that gets the topics. @throws file system errors. */
  constructor(
    root: string,
    { topics }: Contents,
    restored: RestoredTopics,
    context: TopicsContext,
  ) {
    this.#root = root
    this.#topics = topics
    this.#restored = restored
    this.#context = context
    this.epochs = epochsByName(topics)
    context.files.makeFolder(root)
  }

  /** Creates a topic's folder, which appears only when it is complete. @throws file system errors, or the slicer's stop reason. */
  async write(name: TopicName, slicer: TimeSlicer): Promise<TopicFolder> {
    await slicer.pauseIfDue()
    const log = this.#restored.log(this.epochs.get(name)!)
    await log.join(slicer)
    log.discard()
    // Opening a log does not notice every missing file, and it may have waited here for a while.
    if (this.#context.role === 'shard') log.checkFiles()
    return slicer.run(this.#complete(name))
  }

  /**
   * Creates at once the folders of the other topics that have messages, for a copy that will not be
   * opened. They lack old messages that were read out of order and not merged yet.
   *
   * @throws file system errors.
   */
  writeRest(): void {
    for (const [name, epoch] of this.epochs) {
      if (this.#written.has(name) || !this.#restored.has(epoch)) continue
      const log = this.#restored.log(epoch)
      log.write()
      log.discard()
      doAll(this.#complete(name))
    }
  }

  /** Adds the metadata to a closed log, and moves it into place. */
  *#complete(name: TopicName): Steps<TopicFolder> {
    const { files, role } = this.#context
    const epoch = this.epochs.get(name)!
    const topic = this.#topics.get(epoch)!
    const state = topic.state!
    const log = this.#restored.log(epoch)
    const draft = new TopicFolder(files, log.folder, name, epoch, state, false)
    draft.isRebuilt = role === 'shard'
    draft.writeState(state)
    if (topic.settings !== undefined) draft.writeSettings(topic.settings)
    for (const [channel, checkpoint] of checkpointFiles(topic)) {
      yield* draft.writeChannelInSteps(channel, [checkpoint], false)
      yield
    }
    const folder = path.join(this.#root, encodeName(name))
    files.rename(log.folder, folder)
    this.#written.add(name)
    return new TopicFolder(files, folder, name, epoch, state, false)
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
