// Turns on the settings that a job from the outbox needs. A queue does that itself before it adds a
// job, but the program that writes a row may never reach nsqd, and a relay may only publish.

import { isFamily } from '@tsq/broker'
import { HeaderFinder, HEADERS_LENGTH_BYTES, parseFamily } from '@tsq/protocol'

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
  return (name, source, start, end) => {
    const topic = host.broker.find(name)
    if (topic === undefined) return undefined
    const json = start + HEADERS_LENGTH_BYTES
    const body = json + source.readUInt16BE(start)
    const children = isFamily(source, start) ? headersOfChildren(source, body, end) : undefined
    for (const { setting, property, headers } of NEEDS) {
      const isNeeded =
        HeaderFinder.firstOf(headers, source, json, body) !== undefined ||
        children?.some((one) => HeaderFinder.firstOf(headers, one, 0, one.length)) === true
      if (!isNeeded) continue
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

/** The distinct headers of the children in a body that has been checked. */
function headersOfChildren(source: Buffer, body: number, end: number): Buffer[] {
  const { children } = parseFamily(source.toString('utf8', body, end))
  const texts = new Set(children.map(({ headers_json: text = '{}' }) => text))
  return Array.from(texts, (text) => Buffer.from(text))
}

async function turnOn(declaration: Declaration, setting: string): Promise<void> {
  await declaration.applySettings({ settings: {}, defaults: { [setting]: 'yes' } })
  // The publish would otherwise ask again at once, without end.
  if (!declaration.topic.settings.hasOwn(setting))
    throw new Error(`${setting} is not in effect yet`)
}
