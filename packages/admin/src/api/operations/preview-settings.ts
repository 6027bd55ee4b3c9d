import { readAs } from '../../responses/fields.ts'
import { SETTINGS } from '../../responses/settings.ts'
import { mergePreviews, type Preview } from '../../responses/previews.ts'
import { ShapeError } from '../../shapes.ts'
import type { Operation } from '../operation.ts'
import type { SettingsChange, SettingsPreview, TotalResult } from '../types.ts'
import { portableByChannel, portableSettings } from './settings.ts'

export async function previewSettings(
  operation: Operation,
  topic: string,
  settings: SettingsChange,
  channels: Readonly<Record<string, SettingsChange>>,
): Promise<TotalResult<SettingsPreview>> {
  const having = await operation.topicNodes(topic)
  const able = await operation.supporting(having, 'preview_settings', 'a preview of settings')
  const params = { topic, dry_run: 'true', preview: 'true', with_channels: 'true' }
  const body = JSON.stringify({
    ...portableSettings(settings),
    channels: portableByChannel(channels),
  })
  const request = { method: 'PUT', path: '/topic/settings', params, body } as const
  const answers = await operation.each(able, async (node) => {
    const { discards, filters } = readAs(SETTINGS, await operation.transport.request(node, request))
    // Without the list, nothing is known. That must not read as "nothing is lost".
    if (discards === undefined) throw new ShapeError('discards is missing')
    return { discards, filters }
  })
  operation.expectTarget(answers, topic)
  const nodes = answers.map((one) => ({ node: one.node, ...totalOf([one]) }))
  return { ...operation.result(nodes), ...totalOf(answers) }
}

function totalOf(previews: readonly Preview[]): SettingsPreview {
  const { discards, filters } = mergePreviews(previews)
  return {
    discards: discards.map(({ channel, setting, count, unchecked }) => ({
      ...(channel !== undefined && { channel }),
      setting,
      count,
      unchecked,
    })),
    filters: filters.map(({ channel, checked, has_match: hasMatch }) => ({
      channel,
      checked,
      hasMatch,
    })),
  }
}
