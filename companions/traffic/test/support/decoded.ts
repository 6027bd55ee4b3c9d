// Captures and recordings as `tsq replay` reads them, in this process.

import { writeFileSync } from 'node:fs'

import { withDefaults } from '@tsq/daemon'
import { sized, TempFolder } from '@tsq/testing'

import { decodingOptions, type DecodingValues } from '../../src/pipeline/options.ts'
import { messagesIn } from '../../src/record/messages.ts'
import type { PublishOutcome } from '../../src/replay/source/ordered.ts'
import { Source } from '../../src/replay/source/source.ts'
import { Conversation, type Start } from './conversation.ts'
import { frame } from './sample-capture.ts'

export const OK = frame(0, 'OK')

export function pub(body: string | Uint8Array, topic = 'orders'): Buffer {
  return Buffer.concat([Buffer.from(`PUB ${topic}\n`, 'latin1'), sized(body)])
}

export function orders(count: number): string[] {
  return Array.from({ length: count }, (_, index) => `order ${index}`)
}

/** A whole connection of a producer that waits for each response. */
export function producer(bodies: readonly string[], start?: Start): Conversation {
  const conversation = new Conversation(start).open().say('client', '  V2')
  for (const body of bodies) conversation.say('client', pub(body)).say('nsqd', OK)
  return conversation
}

export interface Decoded {
  readonly publishes: readonly PublishOutcome[]
  /** Of all messages, as Latin-1. */
  readonly bodies: readonly string[]
  /** nsqd's responses: empty for OK, undefined where none was captured. */
  readonly codes: readonly (string | undefined)[]
  /** What a command prints to standard error. */
  readonly report: string
  /** Whether `--strict` passes. */
  readonly isComplete: boolean
}

/** @param files the contents of each */
export async function decode(
  files: readonly Uint8Array[],
  given: Partial<DecodingValues> = {},
): Promise<Decoded> {
  using folder = new TempFolder('decoded')
  const paths = files.map((_, index) => folder.at(`cap${index}`))
  for (const [index, path] of paths.entries()) writeFileSync(path, files[index]!)
  const lines: string[] = []
  const values = withDefaults(decodingOptions, { isStrict: true, ...given })
  await using source = new Source({ command: 'tsq', values, warn: (line) => void lines.push(line) })
  const publishes: PublishOutcome[] = []
  for await (const run of source.read(paths)) publishes.push(...run)
  if (publishes.length === 0) lines.push(source.whyEmpty())
  const isComplete = await source.report()
  return {
    publishes,
    bodies: publishes.flatMap(({ publish }) =>
      (messagesIn(publish) ?? []).map(({ body }) => body.toString('latin1')),
    ),
    codes: publishes.map(({ code }) => code),
    report: lines.join('\n').replaceAll(`${folder.path}/`, ''),
    isComplete,
  }
}
