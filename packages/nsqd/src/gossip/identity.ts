import { randomBytes } from 'node:crypto'
import path from 'node:path'

import type { Logger } from '@tsq/daemon'

import { NodeFiles } from '../system/node-files.ts'

const FILE = '.gossip-id'
const IDENTITY = /^[\da-f]{16}$/

/**
 * A random id that is stored in the data path. It lets peers distinguish a restart from a different node at the same
 * address.
 * Undefined if the disk fails; they then compare host names and ports.
 */
export function gossipIdentity(dataPath: string, logger: Logger): string | undefined {
  const files = new NodeFiles()
  const file = path.join(dataPath, FILE)
  try {
    const saved = files.readWhole(file)?.toString().trim() ?? ''
    if (IDENTITY.test(saved)) return saved
    const identity = randomBytes(8).toString('hex')
    files.replace(file, Buffer.from(`${identity}\n`), true)
    return identity
  } catch (error) {
    logger.warn(`GOSSIP: cannot use ${file} - ${(error as Error).message}`)
    return undefined
  }
}
