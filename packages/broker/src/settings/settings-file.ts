// settings.json => { version, topic: {…}, channels: { name: {…} }, revision?, unlisted?: true, pauses?, damaged?: true, crc? }
//
// `damaged` is written to replicas and the other parts while the original file is damaged.

import { isObject } from '@tsq/protocol'

import { decodeChecked } from '../json/checked-json.ts'
import { isRevision, type SharedPauses, sharedPausesIn } from './copy.ts'
import { parseSettingsJson } from './overrides.ts'

type Fields = Readonly<Record<string, unknown>>

export interface SettingsFile {
  readonly version: unknown
  readonly topic: Fields
  readonly channels: Readonly<Record<string, Fields>>
  readonly checksum: 'valid' | 'invalid' | 'absent'
  readonly isMarkedDamaged: boolean
  readonly revision: number
  readonly isUnlisted: boolean
  readonly pauses: SharedPauses | undefined
}

/** Returns undefined unless the content is JSON of the right shape. */
export function decodeSettings(content: Buffer): SettingsFile | undefined {
  const text = content.toString().trim()
  let file: unknown
  try {
    file = parseSettingsJson(text)
  } catch {
    return undefined
  }
  if (!isObject(file)) return undefined
  const { version, topic, channels, revision, unlisted, pauses, damaged, crc, ...others } = file
  if (!isObject(topic) || !isObject(channels) || !Object.values(channels).every(isObject))
    return undefined
  // A setting at the wrong level, or damage to the name of the checksum.
  if (crc === undefined && Object.keys(others).length > 0) return undefined
  const checksum = decodeChecked(Buffer.from(text)) === undefined ? 'invalid' : 'valid'
  return {
    version,
    topic,
    channels: channels as SettingsFile['channels'],
    checksum: crc === undefined ? 'absent' : checksum,
    isMarkedDamaged: damaged === true,
    revision: isRevision(revision) ? revision : 0,
    isUnlisted: unlisted === true,
    pauses: sharedPausesIn(pauses),
  }
}
