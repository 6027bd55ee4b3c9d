import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import type { TestContext } from 'node:test'

import type { ChannelSummary } from '@tsq/admin/api'
import { TempFolder } from '@tsq/testing'

import { NatsWorld } from '../matrix/nats-world.ts'
import { PlainWorld } from '../matrix/plain-world.ts'
import type { Mode, World } from '../matrix/world.ts'

export function fileWith(t: TestContext, text: string): string {
  const folder = new TempFolder('apply')
  t.after(() => folder[Symbol.dispose]())
  writeFileSync(folder.at('topology.toml'), text)
  return folder.at('topology.toml')
}

export function start(t: TestContext, mode: Mode): Promise<World> {
  return mode === 'without NATS' ? PlainWorld.start(t) : NatsWorld.start(t, mode)
}

/** Four messages, through both nodes. */
export async function publish(world: World): Promise<void> {
  for (const [i, type] of ['a', 'b', 'b', 'b'].entries())
    await world.http(
      world.nodes[i % 2]!,
      'POST',
      '/pub?topic=shop',
      JSON.stringify({ order: i, type }),
    )
  await world.settle()
}

export async function depths(world: World): Promise<Record<string, number>> {
  await world.settle()
  const { channels } = (await world.json<{ channels: ChannelSummary[] }>('channel list shop'))!
  return Object.fromEntries(channels.map(({ name, depth }) => [name, depth]))
}

export async function expectFailure(world: World, line: string, message: RegExp): Promise<void> {
  const { code, text } = await world.run(line)
  assert.match(text, message)
  assert.equal(code, 1)
}
