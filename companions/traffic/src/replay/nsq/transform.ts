import path from 'node:path'
import { pathToFileURL } from 'node:url'

import type { RecordedPublish } from '../../record/format/recorded.ts'
import type { RecordedMessage } from '../../record/messages.ts'

/** The argument of a `--transform` function, which may change it. */
export interface TransformInput {
  topic: string
  /** One, or those of a batch. */
  bodies: Buffer[]
  /** The publisher's address and port, and its client id. */
  readonly client: string
  readonly clientId: string
}

/** Returns what to publish instead; null to leave it out. */
export type Transform = (played: TransformInput) => TransformInput | null

/** @throws if the file cannot be loaded, or its default export is not a function */
export async function loadTransform(file: string): Promise<Transform> {
  const url = pathToFileURL(path.resolve(file)).href
  const module = (await import(/* @vite-ignore */ url)) as { readonly default?: unknown }
  if (typeof module.default === 'function') return module.default as Transform
  throw new Error(`${file} must export a function: export default (played) => played`)
}

/** For a dry run: reports the first failure, and from then on leaves publishes unchanged. */
export function untilFailure(transform: Transform, onFailure: (error: Error) => void): Transform {
  let hasFailed = false
  return (played) => {
    if (hasFailed) return played
    try {
      const result = transform({ ...played })
      return result === null
        ? null
        : { ...result, bodies: result.bodies.map((body) => Buffer.from(body)) }
    } catch (error) {
      hasFailed = true
      onFailure(
        new Error(`--transform: ${String(error)}; the remaining publishes are counted without it`),
      )
      return played
    }
  }
}

export interface Selection {
  readonly topic: string
  readonly messages: readonly RecordedMessage[]
  /** The size of the bodies, if only some messages of a batch are left. */
  readonly bytes?: number
}

/** Applies a transform. Headers are kept if the number of messages is unchanged. */
export function transformed(
  transform: Transform,
  { connection: { client, clientId } }: RecordedPublish,
  topic: string,
  messages: readonly RecordedMessage[],
): Selection | undefined {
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
