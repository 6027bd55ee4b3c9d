// Turns on the settings that a job from the outbox needs. A queue does that itself before it adds a
// job, but the program that writes a row may never reach nsqd, and a relay may only publish.

import { HeaderFinder, HEADERS_LENGTH_BYTES } from '@tsq/protocol'

import type { SessionHost } from '../session/session.ts'
import { Declaration } from './declaration.ts'

const NEEDS = [
  { setting: 'priorities', property: 'priorities', headers: [new HeaderFinder('##priority')] },
  {
    setting: 'message_retries',
    property: 'messageRetries',
    headers: [new HeaderFinder('##max_attempts'), new HeaderFinder('##retry')],
  },
] as const

type DeclarationHost = ConstructorParameters<typeof Declaration>[0]

export function jobSettingsOn(host: DeclarationHost): NonNullable<SessionHost['prepareForJob']> {
  return (name, source, start) => {
    const topic = host.broker.find(name)
    if (topic === undefined) return undefined
    const json = start + HEADERS_LENGTH_BYTES
    const body = json + source.readUInt16BE(start)
    for (const { setting, property, headers } of NEEDS) {
      if (HeaderFinder.firstOf(headers, source, json, body) === undefined) continue
      for (const channel of topic.channels.values()) {
        if (channel.settings[property]) continue
        // Only a topic that an application has declared gets defaults.
        if (
          topic.settings.declaredFor(channel.name) !== undefined &&
          !topic.settings.hasOwn(setting)
        )
          return turnOn(new Declaration(host, topic.name, channel.name), setting)
      }
    }
    return undefined
  }
}

async function turnOn(declaration: Declaration, setting: string): Promise<void> {
  await declaration.applySettings({ settings: {}, defaults: { [setting]: 'yes' } })
  // The publish would otherwise ask again at once, without end.
  if (!declaration.topic.settings.hasOwn(setting))
    throw new Error(`${setting} is not in effect yet`)
}
