import type { ResponseBody } from '@tsq/admin/responses'
import { compareCopies, settingsCopyIn, type Topic, wantsReplica } from '@tsq/broker'
import { HttpError, type Route } from '@tsq/daemon'
import { isEphemeralName } from '@tsq/protocol'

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
    ...(isReplicated && wantsReplica(settings, own.level) && { needs_replica: true }),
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
      handle: (request) => {
        const name = writing.topic(request)
        const copy = settingsCopyIn(settingsIn(request.body))
        if (copy === undefined)
          throw new HttpError(
            400,
            'INVALID_SETTING the body must have revision, topic and channels',
          )
        if (isEphemeralName(name) || nsqd.replication?.isReplicated(name) === true)
          throw refusal('the topic is ephemeral or replicated on this node')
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

function refusal(detail: string): HttpError {
  return new HttpError(409, 'SETTINGS_KEPT', {}, detail)
}
