// `openBroker({ topology })`

import { fileURLToPath } from 'node:url'

import type { EmbeddedBroker } from '@tsq/queue'

import { applyAtStart } from './apply.ts'
import { readTopology } from './topology.ts'

/** Reads the file before the broker is opened, and closes the broker if the file cannot be applied. */
export async function openWithTopology(
  open: () => Promise<EmbeddedBroker>,
  file: string | URL,
): Promise<EmbeddedBroker> {
  const path = file instanceof URL ? fileURLToPath(file) : file
  if (typeof path !== 'string') throw new TypeError('topology must be the path of a file')
  const topology = readTopology(path)
  const broker = await open()
  try {
    for (const text of await applyAtStart({ nsqd: broker }, topology))
      process.emitWarning(`${path}: ${text}`, { type: 'TsqWarning' })
    return broker
  } catch (error) {
    await broker.close()
    throw error
  }
}
