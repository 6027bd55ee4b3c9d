import {
  DECLARED,
  decodeDeclared,
  encodeDeclared,
  HOLD_UNTIL,
  type RawValue,
  type Topic,
} from '@tsq/broker'
import type { ChannelName } from '@tsq/protocol'

import type { Values } from './merge.ts'
import { isForTopic } from './scopes.ts'
import { versionOf } from './versions.ts'

/** Among the declared values of a channel that was created ahead of its first declaration. */
export const INITIAL = 'initial'

/** Reads what earlier declarations have stored with a channel: their values, and the versions that stated them. */
export class DeclaredRecord {
  readonly #topic: () => Topic
  readonly #channel: ChannelName
  /** The declared values as last read. They grow with the schedules, and are consulted for each. */
  #decoded: { readonly raw?: RawValue | undefined; readonly values: Values } = { values: {} }

  /** @param topic is called for every read, because the topic may be deleted or reopened in between. */
  constructor(topic: () => Topic, channel: ChannelName) {
    this.#topic = topic
    this.#channel = channel
  }

  /** Whether the channel has declared values or versions. Its topic need not be a queue. */
  get exists(): boolean {
    return (
      this.#topic().channels.has(this.#channel) &&
      !(INITIAL in this.values) &&
      Object.keys(this.values).some((name) => name !== HOLD_UNTIL)
    )
  }

  get values(): Values {
    const raw = this.#topic().settings.declaredFor(this.#channel)
    if (raw !== this.#decoded.raw) this.#decoded = { raw, values: decodeDeclared(raw) }
    return this.#decoded.values
  }

  /** Why a declaration of this version may not change a setting or the schedules, if so. */
  veto(name: string, version: number): string | undefined {
    const ofChannel = versionOf(this.values, name)
    const other = this.highestOfOthers(name)
    const highest = Math.max(ofChannel, other.version)
    if (highest <= version) return undefined
    const own = version === 0 ? 'no version' : `version ${version}`
    const owner = highest === ofChannel ? '' : ` of channel ${other.channel}`
    return `version ${highest}${owner} has declared ${name}, and this declaration has ${own}`
  }

  /** A setting of the topic has one version: the highest with which any channel has stated it. */
  highestOfOthers(name: string): { version: number; channel?: string } {
    if (!isForTopic(name)) return { version: 0 }
    const { channels } = this.#topic().settings.view()
    let highest: { version: number; channel?: string } = { version: 0 }
    for (const [channel, overrides] of Object.entries(channels)) {
      if (channel === this.#channel) continue
      const version = versionOf(decodeDeclared(overrides[DECLARED]), name)
      if (version > highest.version) highest = { version, channel }
    }
    return highest
  }
}

/** Writes the initial values again, since the catalog may lack them, and removes their mark. */
export function withInitial(change: Values, own: Values): Values {
  const { [INITIAL]: mark, ...declared } = decodeDeclared({ ...own, ...change }[DECLARED])
  if (mark === undefined) return change
  const initial = Object.entries(own).filter(([name, value]) => declared[name] === value)
  return { ...Object.fromEntries(initial), ...change, [DECLARED]: encodeDeclared(declared) }
}
