import path from 'node:path'
import { pathToFileURL } from 'node:url'

import type { RecordedPublish } from '../record/format/recorded.ts'
import type { RecordedMessage } from '../record/messages.ts'

/** What a function of the user's gets, and may change. */
export interface Played {
  topic: string
  /** One, or those of a batch. */
  bodies: Buffer[]
  /** Who published it: address and port, and the name from IDENTIFY. */
  readonly client: string
  readonly clientId: string
}

/** Returns what to publish instead; null to leave it out. */
export type Transform = (played: Played) => Played | null

/** @throws when the file can't be loaded, or its default export is no function */
export async function loadTransform(file: string): Promise<Transform> {
  const url = pathToFileURL(path.resolve(file)).href
  const module = (await import(/* @vite-ignore */ url)) as { readonly default?: unknown }
  if (typeof module.default === 'function') return module.default as Transform
  throw new Error(`${file} must export a function: export default (played) => played`)
}

export interface Changed {
  readonly topic: string
  readonly messages: readonly RecordedMessage[]
  /** The size of the bodies, if only some messages of a batch are left. */
  readonly bytes?: number
}

/** Messages keep their headers as long as there are as many. */
export function transformed(
  transform: Transform,
  { connection: { client, clientId } }: RecordedPublish,
  topic: string,
  messages: readonly RecordedMessage[],
): Changed | undefined {
  const played = transform({ topic, bodies: messages.map(({ body }) => body), client, clientId })
  if (played === null || played.bodies.length === 0) return undefined
  const isSame = played.bodies.length === messages.length
  return {
    topic: played.topic,
    messages: played.bodies.map((body, index) => ({
      body: Buffer.from(body),
      headers: isSame ? messages[index]!.headers : undefined,
    })),
  }
}
