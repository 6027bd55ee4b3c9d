// A queue's dead jobs, records and any named schedules are stored outside its topic. They are deleted with the
// queue, or a new queue of the same name would find them. See docs/dev/changes.md#deleting-a-queue.

import type { ResponseBody } from '@tsq/admin/responses'
import { deadTopicName, decodeDeclared, recordTopicName, type Topic } from '@tsq/broker'
import { protectorIn } from '@tsq/cluster'
import { HttpError, type HttpRequest } from '@tsq/daemon'
import { type ChannelName, isEphemeralName, type TopicName } from '@tsq/protocol'

import { namesIn } from '../../schedules/declared/values.ts'
import { declaredIds } from '../../schedules/declared/names.ts'
import { ScheduleError } from '../../schedules/error.ts'
import type { AdminHost } from '../params.ts'
import { readersOf } from '../spec/parameter.ts'
import { inCluster } from '../spec/parameters.ts'
import { changeIdOf } from './cluster-changes.ts'
import { changeLogs } from './confirmation.ts'
import { checkUnprotected, protectedError } from './protection.ts'
import { checkSaved } from './save-timeout.ts'
import { httpErrorOf } from './schedule-routes.ts'

const params = readersOf({ optional: inCluster })

/** The deletion of a queue's topic, or of its channel. */
export class QueueDeletion {
  readonly #nsqd: AdminHost
  readonly #request: HttpRequest
  readonly #topic: Topic
  readonly #channel: ChannelName | undefined
  readonly #deadTopics: readonly TopicName[]
  readonly #recordTopics: readonly TopicName[]
  readonly #declaredSchedules: readonly string[]
  /** Whether `changeTopic` takes the deletion to the catalog. */
  readonly #isShared: boolean

  /** Undefined unless an application has declared the channel, or one of the topic's, as a queue. */
  static of(
    nsqd: AdminHost,
    request: HttpRequest,
    topic: Topic,
    channel?: ChannelName,
  ): QueueDeletion | undefined {
    const { settings } = topic
    if (!settings.isDeclared || topic.isEphemeral) return undefined
    const channels = (channel === undefined ? [...topic.channels.keys()] : [channel]).filter(
      (name) => !isEphemeralName(name),
    )
    if (channels.every((name) => settings.declaredFor(name) === undefined)) return undefined
    return new QueueDeletion(nsqd, request, topic, channel, channels)
  }

  private constructor(
    nsqd: AdminHost,
    request: HttpRequest,
    topic: Topic,
    channel: ChannelName | undefined,
    channels: readonly ChannelName[],
  ) {
    this.#nsqd = nsqd
    this.#request = request
    this.#topic = topic
    this.#channel = channel
    this.#deadTopics = channels.flatMap((name) => deadTopicName(topic.name, name) ?? [])
    this.#recordTopics = channels.flatMap((name) => recordTopicName(topic.name, name) ?? [])
    this.#declaredSchedules = channels.flatMap((name) =>
      namesIn(decodeDeclared(topic.settings.declaredFor(name))),
    )
    const { replication } = nsqd
    const isPartitioned = replication?.coordinator?.catalog.get(topic.name)?.layout !== undefined
    const isForAll = params.cluster(request) === true && replication?.isReplicated(topic.name)
    this.#isShared = replication?.coordinator !== undefined && (isPartitioned || isForAll === true)
  }

  /** What this node would delete besides the topic or channel. */
  get preview(): NonNullable<ResponseBody<'Discarded'>['queue']> {
    const count = (names: readonly TopicName[]): number =>
      names
        .flatMap((name) => this.#nsqd.broker.find(name)?.parts ?? [])
        .reduce((sum, { kept }) => sum + (kept?.count ?? 0), 0)
    return {
      dead_jobs: count(this.#deadTopics),
      records: count(this.#recordTopics),
      schedules: this.#schedules,
    }
  }

  /** The named and the declared schedules that end with the queue. Those of a configuration file cannot be deleted. */
  get #schedules(): string[] {
    const { schedules, replication } = this.#nsqd
    // The queue goes on elsewhere, and the cluster's schedules with it.
    if (replication !== undefined && !this.#isShared && this.#staysElsewhere) return []
    const { current } = schedules ?? {}
    if (current === undefined) return replication === undefined ? [] : [...this.#declaredSchedules]
    const named = current.named.deletableOf(this.#topic.name)
    const names = [...declaredIds(this.#topic).union(new Set(named))].toSorted()
    if (this.#channel === undefined) return names
    return names.filter((name) => this.#declaredSchedules.includes(name))
  }

  get #staysElsewhere(): boolean {
    const others = this.#nsqd.replication!.coordinator?.peers.others
    return params.cluster(this.#request) !== true && others?.length !== 0
  }

  /** @throws {HttpError} 409 if the topic of the dead jobs or records is protected itself. */
  checkUnprotected(): void {
    for (const name of [...this.#deadTopics, ...this.#recordTopics]) {
      const kept = this.#nsqd.broker.find(name)
      if (kept !== undefined) checkUnprotected(this.#nsqd, kept)
    }
  }

  /**
   * The queue goes last, so that a request that fails halfway can be repeated.
   *
   * @param deleteQueue deletes the topic or channel itself.
   */
  async run(deleteQueue: () => Promise<void>): Promise<void> {
    const nsqd = this.#nsqd
    const topic = this.#topic
    // `deleteQueue` refuses that, and nothing may be gone by then.
    if (this.#isShared && params.cluster(this.#request) === false) return deleteQueue()
    const entry = this.#isShared && nsqd.replication!.coordinator!.catalog.get(topic.name)
    const protector = entry ? protectorIn(entry, this.#channel) : undefined
    if (protector !== undefined) throw protectedError(nsqd, topic, protector)

    const { dead_jobs: deadJobs, records, schedules } = this.preview
    for (const name of schedules) await this.#deleteSchedule(name)
    await this.#deleteKept('before')
    await deleteQueue()
    // A job may have ended in between.
    await this.#deleteKept('after')
    const scope = this.#channel === undefined ? '' : `channel(${this.#channel}): `
    topic.logger.info(
      `${scope}deleted with the queue on this node: dead jobs: ${deadJobs}, records: ${records}, schedules: ${schedules.join(', ') || 'none'}`,
    )
  }

  async #deleteSchedule(name: string): Promise<void> {
    const { schedules, replication } = this.#nsqd
    try {
      const directory = await schedules!.open()
      // The records go with their topic, even if its log has no leader now.
      const store = this.#channel === undefined ? directory.named : directory
      await store.delete({ name, topic: this.#topic.name })
    } catch (error) {
      // Another node has had the same request.
      if (error instanceof ScheduleError && error.code === 'SCHEDULE_NOT_FOUND') return
      throw httpErrorOf(error as Error, 'POST', replication !== undefined)
    }
  }

  async #deleteKept(step: 'before' | 'after'): Promise<void> {
    const { broker } = this.#nsqd
    const names = [...this.#deadTopics, ...this.#recordTopics]
    if (this.#isShared) {
      await Promise.all(names.map((name) => this.#deleteInCatalog(name, step)))
      return
    }
    await changeLogs(this.#nsqd, names, () => {
      for (const name of names) {
        broker.delete(name)
        checkSaved(broker.removalError(name))
      }
    })
  }

  /** Whether or not this node has the topic, since the leader of any partition may have it. */
  async #deleteInCatalog(name: TopicName, step: string): Promise<void> {
    const change = { kind: 'delete' } as const
    const id = changeIdOf(this.#request, change)
    const options = { requestId: id && `${id}/${step}` }
    try {
      await this.#nsqd.replication!.coordinator!.operations.change(name, change, options)
    } catch (error) {
      const detail = `the deletion is incomplete, because topic ${name} may still exist; repeat it - ${(error as Error).message}`
      throw new HttpError(503, 'NOT_REPLICATED', {}, detail)
    }
  }
}
