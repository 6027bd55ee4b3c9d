import type { ResponseBody } from '@tsq/admin/responses'
import {
  compareCopies,
  type SettingsCopy,
  settingsCopyIn,
  type Topic,
  wantsReplica,
} from '@tsq/broker'
import { HttpError, type Route } from '@tsq/daemon'
import { type ChannelName, isEphemeralName, type TopicName } from '@tsq/protocol'

import { type Loss, lossesOf } from '../../declare/discarding.ts'
import type { Values } from '../../declare/merge.ts'
import { settingsIn } from '../setting-checks.ts'
import { type AdminHost, openTopic, paramsOf, topicOf } from '../params.ts'

const MAX_BODY_BYTES = 1024 * 1024

const reading = paramsOf('GET /topic/settings/copy')
const writing = paramsOf('PUT /topic/settings/copy')

/** `/topic/settings/copy`: passes all of a topic's overrides to a node that has had none of its messages. */
export function copyRoutes(nsqd: AdminHost): Route[] {
  const path = '/topic/settings/copy'
  const view = ({
    settings,
    isUnlisted,
    isReplicated,
    sharedPauses,
    own,
  }: Topic): ResponseBody<'SettingsCopyState'> => ({
    ...settings.copy(),
    unlisted: isUnlisted,
    replicated: isReplicated,
    ...(isReplicated && wantsReplica(own.name, settings, own.level) && { needs_replica: true }),
    damaged: settings.isDamaged,
    asks_peers: nsqd.lookupds?.asksForSettings === true,
    ...(sharedPauses && { pauses: sharedPauses }),
  })
  return [
    { method: 'GET', path, handle: (request) => view(topicOf(nsqd, reading.topic(request))) },
    {
      method: 'PUT',
      path,
      maxBodyBytes: MAX_BODY_BYTES,
      handle: async (request) => {
        const name = writing.topic(request)
        const copy = settingsCopyIn(settingsIn(request.body))
        if (copy === undefined)
          throw new HttpError(
            400,
            'INVALID_SETTING the body must have revision, topic and channels',
          )
        if (isEphemeralName(name) || nsqd.replication?.isReplicated(name) === true)
          throw refusal('the topic is ephemeral or replicated on this node')
        const counting = lossesOfCopy(nsqd, name, copy)
        if (counting !== undefined && (await counting).length > 0)
          throw refusal('they would discard messages that this node has stored')
        const topic = openTopic(nsqd, name, true)
        const { settings } = topic
        const isNewer = compareCopies(settings.copy(), copy) > 0
        if (isNewer || settings.isDamaged || (!topic.isUnlisted && settings.hasOverrides))
          throw refusal('this node has its own settings for the topic')
        topic.takeSettings(copy)
        const error = topic.own.saver.settingsError
        if (error !== undefined) throw new HttpError(500, 'INTERNAL_ERROR', {}, error.message)
        return { ...view(topic), warnings: settings.ignored.map((text) => `ignoring ${text}`) }
      },
    },
  ]
}

/** Undefined, and no promise, unless the copy would replace the defaults of a topic that is in use here. */
function lossesOfCopy(
  nsqd: AdminHost,
  name: TopicName,
  copy: SettingsCopy,
): Promise<Loss[]> | undefined {
  const topic = nsqd.broker.find(name)
  if (topic === undefined || topic.isUnlisted || topic.settings.hasOverrides) return undefined
  const next = topic.settings.withChanges({})
  next.takeCopy(copy)
  const { own, channels } = next.view()
  const byName = Object.entries(channels) as [ChannelName, Values][]
  const change = { topic: own, channels: new Map(byName) }
  return lossesOf(nsqd, { topic: name, change, isShared: false, mayRead: () => false })
}

function refusal(detail: string): HttpError {
  return new HttpError(409, 'SETTINGS_KEPT', {}, detail)
}
